package function

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsreload"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// OnDue calls the handler when the function is woken, and at least once per interval, as [Every] does. Use it for work
// that waits in the database: a wake-up may be lost, and the schedule then finds the work.
//
// [Bus.Wake] wakes the first such trigger of a function at once. One call handles all wake-ups that wait, and can
// overlap a scheduled one. [Bus.WakeSoon] wakes any such trigger within a second, without an overlap.
func OnDue(interval time.Duration, handler func(context.Context) error, opts ...Option) Trigger {
	o := newOptions("every", opts, "Timeout", "CancelOnStop", "Lingering", "Woken", "Routine", "AsFallback")
	if o.wakes == nil {
		o.wakes = []Trigger{onWake(handler, func(w *options) { *w = o }, Named(wakeName))}
	}
	return &everyTrigger{options: o, interval: interval, handler: handler}
}

// Woken gives the wake-ups of an [OnDue] their own handler and options. With [Named], they are those that
// [Bus.SendWork] sends to this name. The option can be repeated.
func Woken(handler func(context.Context) error, opts ...Option) Option {
	return option("Woken", func(o *options) {
		t := onWake(handler, opts...)
		t.isNamed = t.name != wakeName
		o.wakes = append(o.wakes, t)
	})
}

// wakeName is the value of the metric label trigger for wake-ups.
const wakeName = "nudged"

func onWake(handler func(context.Context) error, opts ...Option) *onTrigger[struct{}] {
	o := newOptions(wakeName, opts, "Timeout", "Coalesced", "Lingering", "CancelOnStop", "Verified")
	o.coalesce = true
	return &onTrigger[struct{}]{options: o, handler: func(ctx context.Context, _ struct{}) error {
		return natsreload.Retry(ctx, handler)
	}}
}

// Wake wakes the [OnDue] trigger of a function of this site.
func (b *Bus) Wake(function string) error {
	return b.nc.Publish(subject.Nudge(b.site.ID, function), nil)
}

// WakeSoon gives an [OnDue] trigger an extra tick within a second. All calls until then share this tick. It waits if no
// replica runs, and goes to another one if its replica dies.
func (b *Bus) WakeSoon(function, trigger string) {
	tick := subject.Tick(b.site.ID, function, trigger)
	if _, isArmed := b.armed.LoadOrStore(tick, true); !isArmed {
		time.AfterFunc(backoff.Aligned(time.Second), func() {
			b.armed.Delete(tick)
			// This fails only without a connection, which the bus logs. The payload marks the tick as an extra one.
			_ = b.nc.Publish(tick, []byte("extra"))
		})
	}
}

// UntilDone returns a handler that calls work, and then [Bus.WakeSoon] if it has failed or has left something pending.
func (b *Bus) UntilDone(function, trigger string,
	work func(context.Context) (isPending bool, err error)) func(context.Context) error {
	return func(ctx context.Context) error {
		isPending, err := work(ctx)
		if isPending || err != nil {
			b.WakeSoon(function, trigger)
		}
		return err
	}
}
