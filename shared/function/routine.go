package function

import (
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/starved"
)

// Routine lets [Every] and [OnDue] skip scheduled calls for up to two minutes while a site gets too little processor
// time. The first call and wake-ups are not skipped. Do not use it for work that delivers or restricts alerts.
func Routine() Option {
	return option("Routine", func(o *options) { o.routine = &routine{isStarved: starved.Now} })
}

// routine decides which ticks a trigger skips.
type routine struct {
	isStarved func() bool

	mu     sync.Mutex
	latest time.Time // for the next call
}

// skips reports whether a scheduled call can wait for the next tick. r may be nil.
func (r *routine) skips(now time.Time, interval time.Duration) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isStarved() && now.Add(interval).Before(r.latest) {
		return true
	}
	r.latest = now.Add(starved.MaxDelay/2 + backoff.Jitter(starved.MaxDelay/2))
	return false
}
