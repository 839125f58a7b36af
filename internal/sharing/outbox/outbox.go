// Package outbox wakes alertrelay, which publishes the messages in the outbox.
package outbox

import (
	"context"
	"log/slog"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Wake makes alertrelay publish the committed messages immediately. It logs a failure and does not return it, because
// alertrelay also reads the outbox every 2 s.
func Wake(ctx context.Context, bus *function.Bus, log *slog.Logger) {
	if err := bus.Wake(ask.AlertRelay); err != nil {
		log.WarnContext(ctx, "waking alertrelay failed, publishing later", "error", err)
	}
}

// Events is the name of the wake-ups of [WakeForEvents].
const Events = "events"

// WakeForEvents is [Wake] for a transaction that has added only events. They are less urgent than alerts for peers, so
// a busy site publishes those of several transactions together.
func WakeForEvents(ctx context.Context, bus *function.Bus, log *slog.Logger) {
	if err := bus.SendWork(ask.AlertRelay, Events, ask.None{}); err != nil {
		log.WarnContext(ctx, "waking alertrelay failed, publishing later", "error", err)
	}
}
