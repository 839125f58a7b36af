package function

import (
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/shared/function/fallback"
)

// AsFallback declares that the interval of an [OnDue], or of a [ConsumeEach] with [Relisted], only covers failures and
// lost wake-ups. It has an effect only in tests, where a wake-up that is never sent must not go unnoticed. There, the
// interval causes a call only after the start, a failed call or a reconnect.
func AsFallback() Option {
	return option("AsFallback", func(o *options) { o.isFallback = true })
}

// suspendedTimer decides in tests whether the timer of a trigger with [AsFallback] has a reason to call the handler.
// A nil suspendedTimer skips no call. Its methods must not be called concurrently.
type suspendedTimer struct {
	r *Running
	// extraTicks counts the ticks of [Bus.WakeSoon], because a scheduled tick replaces one that waits in the stream.
	extraTicks *nats.Subscription
	handled    uint64 // the result of reasons at the last call
}

// newSuspendedTimer returns nil unless the trigger has [AsFallback] and runs in a test.
func (o *options) newSuspendedTimer(r *Running) *suspendedTimer {
	if !o.isFallback || !fallback.IsSuspended() {
		return nil
	}
	return &suspendedTimer{r: r}
}

// countExtraTicks subscribes to the subject of the ticks until stop is called.
func (s *suspendedTimer) countExtraTicks(subj string) (stop func(), err error) {
	if s == nil {
		return func() {}, nil
	}
	if s.extraTicks, err = s.r.bus.nc.SubscribeSync(subj); err != nil {
		return nil, fmt.Errorf("subscribing to extra ticks: %w", err)
	}
	return func() { _ = s.extraTicks.Unsubscribe() }, nil // fails only if the connection is closed
}

// skips reports whether the timer has no new reason to call the handler since the last call of skips.
func (s *suspendedTimer) skips() bool {
	if s == nil || fallback.IsKept(s.r.bus.nc.ConnectedServerId()) {
		return false
	}
	before := s.handled
	s.handled = s.reasons()
	return s.handled == before
}

// reasons returns the sum of the start, the reconnects, the extra ticks, and the failed calls other than requests.
func (s *suspendedTimer) reasons() uint64 {
	n := 1 + s.r.bus.nc.Stats().Reconnects
	if s.extraTicks != nil {
		ticks, _, _ := s.extraTicks.Pending() // fails only if the connection is closed
		n += uint64(ticks)
	}
	for _, m := range s.r.meters {
		if m.kind != "reply" {
			n += m.health().Errors
		}
	}
	return n
}
