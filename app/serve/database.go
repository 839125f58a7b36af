package serve

import (
	"context"
	"database/sql"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// checkDataMoved returns an error if the site would start with a new PostgreSQL database, although its SQLite database
// has alerts. The peers would return the shared alerts, and hide that all other data is missing.
func (s *service) checkDataMoved(ctx context.Context) error {
	dsn := s.functions.Settings.DatabaseURL
	file := filepath.Join(sitedir.DataDir(s.Dir), "auroramesh.db")
	if strings.HasPrefix(dsn, "sqlite:") || !hasAlerts(ctx, file) {
		return nil
	}
	st, err := store.Open(ctx, dsn)
	if err != nil {
		return err
	}
	all, err := st.Migrations(ctx)
	if err := errors.Join(err, st.Close()); err != nil || all[0].AppliedAt != nil {
		return err
	}
	return fault.New(fault.Conflict, "the database %s is empty, but %s has alerts. To move them, set DATABASE_URL back "+
		"to sqlite:%[2]s, run `%s`, change it again, and run `%s`. To start without them, run `%s`", redact.Secrets(dsn),
		file, s.command("backup move.tar.gz"), s.command("restore move.tar.gz"), s.command("migrate"))
}

// hasAlerts reports whether a file is a readable SQLite database of any version with at least one alert.
func hasAlerts(ctx context.Context, file string) (ok bool) {
	if _, err := os.Stat(file); err != nil {
		return false
	}
	db, err := sql.Open("sqlite", "file://"+(&url.URL{Path: file}).EscapedPath()) // package store registers the driver
	if err != nil {
		return false
	}
	defer func() { _ = db.Close() }() // nothing was written
	return db.QueryRowContext(ctx, "SELECT EXISTS (SELECT 1 FROM alerts)").Scan(&ok) == nil && ok
}

func (s *service) migrate(ctx context.Context) error {
	return backoff.RetryDatabase(ctx, s.log, func(ctx context.Context) error {
		applied, err := sitedb.Migrate(ctx, s.functions.Settings, sitedb.InLog(s.log))
		if len(applied) > 0 && err == nil {
			s.log.Info("database migrated", "migrations", len(applied))
		}
		return err
	})
}
