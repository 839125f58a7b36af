package function

import (
	"sync"
	"time"
)

// outage is a time in which a check of the function fails, e.g. because its database is down. It stops all pulls of a
// trigger: their messages go back to the consumers, and no new ones are requested until all checks succeed.
type outage struct {
	barrier
	checking sync.Mutex
}

// begins reports whether an error was caused by an outage. To find out, it runs the checks of the function. If a check
// fails, it starts an outage.
func (o *outage) begins(r *Running, trigger string, cause error) bool {
	o.checking.Lock()
	defer o.checking.Unlock()
	if o.isClosed() {
		return true
	}
	failed := r.check(r.base)
	if failed == nil || r.base.Err() != nil { // a check also fails if its context is cancelled
		return false
	}
	r.log.Warn("dependency failed, pausing", "trigger", trigger, "error", failed, "cause", withoutValues(cause))
	o.close()
	r.loops.Go(func() { o.watch(r, trigger) })
	return true
}

// watch ends the outage when all checks succeed or the function drains.
func (o *outage) watch(r *Running, trigger string) {
	started := time.Now()
	for wait := 250 * time.Millisecond; r.pause(wait); wait = min(2*wait, maxSourceRetry) {
		if r.check(r.base) == nil {
			r.log.Info("dependency recovered, resuming", "trigger", trigger, "seconds", time.Since(started).Seconds())
			break
		}
	}
	o.open()
}
