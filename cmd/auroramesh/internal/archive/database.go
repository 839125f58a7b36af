package archive

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// The names of the copy of the database in a backup.
const (
	sqliteEntry = "database.sqlite" // a complete SQLite database
	rowsEntry   = "database.rows"   // the rows of a PostgreSQL database; see [store.CopyToFile]
	dumpEntry   = "database.pgdump" // a PostgreSQL database in a backup of version 0.3.0
)

// sqlitePath returns the absolute path of an SQLite database, or an empty text for another database.
func sqlitePath(url string) string {
	path, ok := strings.CutPrefix(url, "sqlite:")
	if !ok {
		return ""
	}
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// lastMigration returns the name of the newest migration that was applied to a database.
func lastMigration(ctx context.Context, s settings.Settings) (last string, err error) {
	if err := store.CheckExists(s.DatabaseURL); err != nil {
		return "", err
	}
	all, err := migrations(ctx, s.DatabaseURL)
	for _, m := range all {
		if m.AppliedAt != nil {
			last = m.Name
		}
	}
	return last, err
}

// knowsMigration reports whether this version has a migration. An empty name stands for an empty database.
func knowsMigration(ctx context.Context, name string) (bool, error) {
	all, err := migrations(ctx, "sqlite::memory:")
	return name == "" || slices.ContainsFunc(all, func(m sqldb.MigrationState) bool { return m.Name == name }), err
}

func migrations(ctx context.Context, url string) ([]sqldb.MigrationState, error) {
	st, err := store.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	all, err := st.Migrations(ctx)
	return all, errors.Join(err, st.Close())
}
