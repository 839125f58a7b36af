// Package sitestore opens the database of a site for the commands that must work while the site does not run.
package sitestore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"time"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

// AuditEntry returns the audit record for a command that changes the database directly.
func AuditEntry(action, target string, at time.Time) (access.Entry, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return access.Entry{}, fmt.Errorf("creating an ID: %w", err)
	}
	by := Operator()
	return access.Entry{ID: id.String(), At: at, Kind: by.Kind, Who: by.ID, Name: by.Name, From: "the database",
		Action: action, Target: target, Result: 200}, nil
}

// With opens the database at DATABASE_URL and calls do with it.
func With(ctx context.Context, do func(*store.Store) error) (err error) {
	s, err := settings.Load(program.Environ())
	if err != nil {
		return err
	}
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return err
	}
	st, err := store.Open(ctx, s.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := st.Ready(ctx); err != nil {
		return err
	}
	return do(st)
}

// Operator returns the principal for commands that change the database directly. It is the current user of this
// machine.
func Operator() access.Principal {
	name := "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return access.Principal{Kind: access.KindCommand, ID: name + "@" + host, Name: name, Scopes: access.Scopes()}
}

// Migrate applies the missing migrations to the database of a site and returns their names.
func Migrate(ctx context.Context, s settings.Settings) (applied []string, err error) {
	st, err := site.OpenStore(ctx, s)
	if err != nil {
		return nil, err
	}
	applied, err = st.Migrate(ctx)
	return applied, errors.Join(err, st.Close())
}
