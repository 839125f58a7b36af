package hubdial

import (
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

const (
	// maxGap is the longest regular time between two answers to pings, and between two messages.
	maxGap = 2500 * time.Millisecond
	// A hub lags for lagTime after a ping with a round trip above lateAfter.
	lateAfter, lagTime = time.Second, 30 * time.Second
)

// Lag finds a hub that answers pings late, but still sends messages. It is then busy or the line is full, and the
// connection works. The zero value is ready to use.
type Lag struct {
	mu                             sync.Mutex
	last                           server.LeafInfo
	isOverdue                      bool // the answer to a ping
	answeredAt, receivedAt, lateAt time.Time
}

// Observe records the state of the connection to the hub. Call it each second.
func (l *Lag) Observe(c *server.LeafInfo, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.RTT != l.last.RTT || c.ID != l.last.ID { // the only sign of an answer
		l.answeredAt = now
		if trip, err := time.ParseDuration(c.RTT); err == nil && trip > lateAfter {
			l.lateAt = now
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
	return now.Sub(l.lateAt) < lagTime
}

// ExplainsPings reports whether answers are late or overdue, although the messages of the hub still arrive.
func (l *Lag) ExplainsPings(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return (l.isOverdue || now.Sub(l.lateAt) < lagTime) && now.Sub(l.receivedAt) < maxGap
}
