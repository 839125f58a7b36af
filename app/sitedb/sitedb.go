// Package sitedb opens, migrates and changes the database of a site without its functions.
package sitedb

import (
	"context"
	"errors"
	"os"
	"os/user"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
)

// With opens the database in the settings and calls do with it.
func With(ctx context.Context, s settings.Settings, do func(*store.Store) error) (err error) {
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return err
	}
	st, err := store.Open(ctx, s.DatabaseURL)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if err := st.Readable(ctx); err != nil {
		return err
	}
	return do(st)
}

// AuditEntry returns the audit record for a command that changes the database directly.
func AuditEntry(action, target string, a access.Activity, at time.Time) (access.Entry, error) {
	id := uuid.NewV7()
	by := Operator()
	return access.Entry{ID: id.String(), At: at, Kind: by.Kind, Who: by.ID, Name: by.Name, From: "the database",
		Action: action, Target: target, Result: 200, Activity: a}, nil
}

// CreateKey creates an API key in the name of [Operator].
func CreateKey(ctx context.Context, st *store.Store, n access.NewKey, now time.Time) (access.MadeKey, error) {
	by := Operator()
	created, err := access.Make(n, string(by.Kind)+" "+by.ID, now)
	if err != nil {
		return created, err
	}
	entry, err := AuditEntry("key create", created.ID, activity.OfNewKey(n).Of(created.ID), now)
	if err != nil {
		return created, err
	}
	ctx = access.WithChangeRecord(ctx, access.NewChangeRecord(entry))
	return created, st.CreateKey(ctx, created.Key, access.Hash(created.Secret))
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
