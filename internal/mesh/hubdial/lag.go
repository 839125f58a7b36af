package hubdial

import (
	"cmp"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/mesh/pace"
)

const (
	// maxGap is the longest regular time between two answers to pings, and between two messages.
	maxGap = 2500 * time.Millisecond
	// An answer is late if it has needed lateAfter longer than the fastest one, so that a long line does not count.
	lateAfter = time.Second
	// maxLagTime limits the time for which a hub lags after a late answer.
	maxLagTime = 30 * time.Second
)

// Lag finds a hub that answers pings late, but still sends messages. It is then busy or the line is full, and the
// connection works. The zero value is ready to use.
type Lag struct {
	mu                            sync.Mutex
	last                          server.LeafInfo
	isOverdue                     bool // the answer to a ping
	fastest                       time.Duration
	answeredAt, receivedAt, until time.Time
}

// Observe records the state of the connection to the hub. Call it each second. A hub lags for as long as an event can
// keep it busy with this number of peers, so a small mesh is hardly affected.
func (l *Lag) Observe(c *server.LeafInfo, peers int, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.RTT != l.last.RTT || c.ID != l.last.ID { // the only sign of an answer
		l.answeredAt = now
		if trip, err := time.ParseDuration(c.RTT); err == nil && trip > 0 {
			if l.fastest = min(cmp.Or(l.fastest, trip), trip); trip > l.fastest+lateAfter {
				l.until = now.Add(min(pace.Spread(peers), maxLagTime))
			}
		}
	}
	if c.InMsgs != l.last.InMsgs {
		l.receivedAt = now
	}
	l.last, l.isOverdue = *c, now.Sub(l.answeredAt) > maxGap
}

// Applies reports whether the hub has recently answered late.
func (l *Lag) Applies(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now.Before(l.until)
}

// ExplainsPings reports whether answers are late or overdue, although the messages of the hub still arrive.
func (l *Lag) ExplainsPings(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return (l.isOverdue || now.Before(l.until)) && now.Sub(l.receivedAt) < maxGap
}
