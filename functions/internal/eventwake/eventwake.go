// Package eventwake wakes alertrelay for transactions that have added only events to the outbox. Events are less urgent
// than alerts for peers, so a busy site publishes those of several transactions together.
package eventwake

import (
	"context"
	"log/slog"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	name = "events"
	// interval is the minimum time between two calls of the trigger. The first call after a pause is immediate.
	interval = 10 * time.Millisecond
)

// Trigger returns the trigger of alertrelay that calls publish after [Send].
func Trigger(publish func(context.Context) error) function.Trigger {
	return function.OnWork(name, func(ctx context.Context, _ []ask.None) error { return publish(ctx) },
		function.Lingering(interval))
}

// Send wakes the trigger. It only logs a failure, because alertrelay also reads the outbox on a schedule.
func Send(ctx context.Context, bus *function.Bus, log *slog.Logger) {
	if err := bus.SendWork(ask.AlertRelay, name, ask.None{}); err != nil {
		log.WarnContext(ctx, "waking alertrelay failed, publishing later", "error", err)
	}
}
