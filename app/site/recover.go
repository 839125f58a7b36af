package site

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/function"
)

// checkTimeout limits the check of a new database server. The next check continues its work.
const checkTimeout = time.Minute

// guard recovers the database if it went back, and does so again before the process uses another database server. It
// returns the function for [function.Bus.WrapReplies].
func (c Config) guard(ctx context.Context, st *store.Store, bus *function.Bus,
	log *slog.Logger) (func(context.Context, func(context.Context) error) error, error) {
	st.OnNewServer(func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
		defer cancel()
		unguarded, err := OpenStore(ctx, c.Settings)
		if err != nil {
			return err
		}
		if err = c.recoverDatabase(ctx, unguarded, bus, log); err == nil {
			// The server may lack only the last moments, of which the streams show no sign.
			err = recovery.New(unguarded, bus, log, c.Now).RequestReplay(ctx)
		}
		return errors.Join(err, unguarded.Close())
	})
	restrictions := restriction.New(st, bus, c.Settings.Enabled, c.Now)
	confirm := func(ctx context.Context, handler func(context.Context) error) error {
		return restrictions.Confirm(ctx, log, handler)
	}
	return confirm, c.recoverDatabase(ctx, st, bus, log)
}

func (c Config) recoverDatabase(ctx context.Context, st *store.Store, bus *function.Bus, log *slog.Logger) error {
	applied, err := restriction.New(st, bus, c.Settings.Enabled, c.Now).Recover(ctx, log)
	if err != nil {
		return err
	}
	return recovery.New(st, bus, log, c.Now).Check(ctx, applied > 0)
}
