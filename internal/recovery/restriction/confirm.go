package restriction

import (
	"context"
	"log/slog"

	"github.com/auroramesh/auroramesh/internal/sharing/recorded"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Confirm calls the handler of a request. If that records a restriction, Confirm copies it before the request is
// answered, so that a failover of the database cannot undo a confirmed change.
func (c Copy) Confirm(ctx context.Context, log *slog.Logger, handler func(context.Context) error) error {
	tracked, last := recorded.Track(ctx)
	if err := handler(tracked); err != nil || last.Load() == 0 {
		return err
	}
	if err := c.secure(ctx, log, last.Load()); err != nil {
		return err
	}
	if err := c.bus.Wake(ask.Reconcile); err != nil { // the next reconciliation renews the tokens
		log.WarnContext(ctx, "failed to wake a function", "function", ask.Reconcile, "error", err)
	}
	return nil
}

// secure copies a change, and returns an error if the database has lost it before that. It succeeds without JetStream,
// because people must be able to revoke a key during an outage. Only the tokens then reveal a loss.
func (c Copy) secure(ctx context.Context, log *slog.Logger, number int64) error {
	limited, cancel := context.WithTimeout(ctx, c.ConfirmTimeout)
	defer cancel()
	if _, err := c.Sync(limited); err != nil {
		log.WarnContext(ctx, "failed to copy a restriction, trying again later", "error", err)
	}
	has, err := c.store.HasRestriction(ctx, number)
	if err == nil && !has {
		return fault.New(fault.Unavailable, "the database has lost the change in a failover: repeat it")
	}
	return err
}
