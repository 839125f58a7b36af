// Package sitestore opens the database of a site for the commands that must work while the site does not run.
package sitestore

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
)

// Settings returns the settings of the site whose database [With] opens.
func Settings() (settings.Settings, error) {
	all, err := environ()
	if err != nil {
		return settings.Settings{}, err
	}
	return settings.Load(all)
}

// With opens the database at DATABASE_URL and calls do with it. A mistake in another setting does not prevent that.
func With(ctx context.Context, do func(*store.Store) error) error {
	all, err := environ()
	if err != nil {
		return err
	}
	s, _, err := settings.LoadForData(all)
	if err != nil {
		return err
	}
	return sitedb.With(ctx, s, do)
}

// WithResult is like [With] for a function that returns a result.
func WithResult[T any](ctx context.Context, do func(*store.Store) (T, error)) (result T, err error) {
	err = With(ctx, func(st *store.Store) error {
		result, err = do(st)
		return err
	})
	return result, err
}

// InLines returns the progress of a migration for a command.
func InLines(bar *output.Progress) sitedb.Progress {
	return func(step string, elapsed time.Duration) {
		bar.Printf("Migrating the database for %s: %s", elapsed, step)
	}
}
