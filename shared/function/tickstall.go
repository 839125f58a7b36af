package function

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// stalledChecks is the number of checks without any tick after which the schedules of a server count as stalled.
const stalledChecks = 3

// tickStall repairs a server that runs no schedule although it has a frequent one.
//
// If the clock is set back, nats-server 2.15 sleeps for that time. If the clock is then corrected before a function has
// published its schedule again, no later message wakes the server. Only a new stream gets a new timer.
type tickStall struct {
	last   time.Time // of the newest tick of that schedule
	checks int       // that have found this tick
}

// check deletes the stream of ticks if it has stalled. The functions create it again.
func (s *tickStall) check(ctx context.Context, r *Running, trigger string) error {
	name := subject.TickStream(r.bus.site.ID)
	ticks, err := r.bus.js.Stream(ctx, name)
	if err != nil {
		return err
	}
	tick, err := ticks.GetLastMsgForSubject(ctx, subject.Tick(r.bus.site.ID, r.fn.Name, trigger))
	if err != nil {
		return err
	}
	if !tick.Time.Equal(s.last) {
		*s = tickStall{last: tick.Time}
	}
	if s.checks++; s.checks < stalledChecks {
		return nil
	}
	if err := stream.CheckWrites(ctx, r.bus.js, r.bus.site.ID); err != nil { // that needs a restart of the server
		return err
	}
	r.log.Warn("the server runs no schedules, replacing their stream", "stream", name)
	return r.bus.js.DeleteStream(ctx, name)
}
