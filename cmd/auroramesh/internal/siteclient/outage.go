package siteclient

import (
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

// Outage prints one message when the site stops answering and one when it answers again, for any number of concurrent
// requests.
type Outage struct {
	printf func(string, ...any)
	mu     sync.Mutex
	since  time.Time // zero if the site answers
}

// minAttempts is the number of failed attempts after which a message is printed.
const minAttempts = 3

// NewOutage returns an Outage that prints its messages with printf.
func NewOutage(printf func(string, ...any)) *Outage { return &Outage{printf: printf} }

// Retry records a failed attempt.
func (o *Outage) Retry(r apiclient.Retry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r.Attempt < minAttempts || !o.since.IsZero() {
		return
	}
	o.since = time.Now()
	o.printf("auroramesh: %s; waiting for it", output.Plain(r.Err.Error()))
}

// Over ends the outage, because the site has answered a request.
func (o *Outage) Over() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.since.IsZero() {
		return
	}
	o.printf("auroramesh: the site answers again, after %s", time.Since(o.since).Round(time.Second))
	o.since = time.Time{}
}
