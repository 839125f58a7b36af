// Package wakeup has the schedules that tick often only while their site has work. A wake-up is an extra tick, so it
// reaches one replica, waits if none runs, and goes to another one if that replica dies.
// docs/adr/0047-work-wakes-a-function.md has the reasons.
package wakeup

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Schedule names a trigger and its intervals.
type Schedule struct {
	function, trigger string
	busy, idle        time.Duration
}

// fallback is the interval at an idle site, and so the longest delay after a lost wake-up.
const fallback = 10 * time.Second

// The schedules.
var (
	SiteLog       = Schedule{ask.SiteLog, "exchange", time.Second, fallback}
	Versions      = Schedule{"alertintake", "share", 2 * time.Second, fallback}
	Notifications = Schedule{"notify", "send", time.Second, fallback}
	Links         = Schedule{"notify", "links", 2 * time.Second, fallback}
)

// All returns a function that calls [Waker.Soon] for each schedule.
func All(bus *function.Bus) func() {
	all := []*Waker{SiteLog.On(bus), Versions.On(bus), Notifications.On(bus), Links.On(bus)}
	return func() {
		for _, w := range all {
			w.Soon()
		}
	}
}

// Waker sends the extra ticks of one schedule.
type Waker struct {
	schedule Schedule
	bus      *function.Bus
	isArmed  atomic.Bool
}

// On returns a waker for the site to which bus is connected.
func (s Schedule) On(bus *function.Bus) *Waker { return &Waker{schedule: s, bus: bus} }

// Soon sends a tick within the busy interval. All calls until then share this tick.
func (w *Waker) Soon() {
	if w.isArmed.Swap(true) {
		return
	}
	s := w.schedule
	time.AfterFunc(backoff.Aligned(s.busy), func() {
		w.isArmed.Store(false)
		// This fails only without a connection, which the bus logs. The payload marks the tick as an extra one.
		_ = w.bus.Conn().Publish(subject.Tick(w.bus.Site().ID, s.function, s.trigger), []byte("extra"))
	})
}

// Work runs the due tasks, and reports whether other tasks are pending.
type Work func(context.Context) (isPending bool, err error)

// Handler returns a handler that calls work, and asks for another tick if it has failed or something is pending.
func (w *Waker) Handler(work Work) func(context.Context) error {
	return func(ctx context.Context) error {
		isPending, err := work(ctx)
		if isPending || err != nil {
			w.Soon()
		}
		return err
	}
}

// Trigger returns the trigger that calls work for each tick.
func (w *Waker) Trigger(work Work, opts ...function.Option) function.Trigger {
	return function.Every(w.schedule.idle, w.Handler(work), append(opts, function.Named(w.schedule.trigger))...)
}
