package function

import (
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/function/starved"
)

// Routine lets [Every] and [OnDue] skip scheduled calls for up to two minutes while [Bus.IsOverloaded] is true.
// The first call and wake-ups are not skipped. Do not use it for work that delivers or restricts alerts.
func Routine() Option {
	return option("Routine", func(o *options) { o.routine = &routine{} })
}

// SetHubLag sets the function that reports whether the hub of the site answers late. Call it before [Start].
func (b *Bus) SetHubLag(lags func() bool) { b.hubLags = lags }

// IsOverloaded reports whether routine work should wait, because the process gets too little processor time or the hub
// of the site answers late.
func (b *Bus) IsOverloaded() bool { return starved.Process() || (b.hubLags != nil && b.hubLags()) }

// routine decides which ticks a trigger skips.
type routine struct {
	mu     sync.Mutex
	latest time.Time // for the next call
}

// skips reports whether a scheduled call can wait for the next tick. r may be nil.
func (r *routine) skips(now time.Time, interval time.Duration, b *Bus) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if b.IsOverloaded() && now.Add(interval).Before(r.latest) {
		return true
	}
	r.latest = now.Add(starved.MaxDelay/2 + backoff.Jitter(starved.MaxDelay/2))
	return false
}
