package main

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
)

func TestMigrationThatWaitsReportsItsProgress(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "site.db")
	migrated.SQLite(t, path)
	other, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	other.SetMaxOpenConns(1)
	if _, err := other.ExecContext(t.Context(), `PRAGMA journal_mode = WAL; DROP TABLE catch_ups; DROP TABLE deleted_alerts;
		DELETE FROM auroramesh_migrations WHERE name = '0073_absences'; BEGIN IMMEDIATE`); err != nil {
		t.Fatal(err)
	}
	var first string
	applied, err := sitedb.Migrate(t.Context(), settings.Settings{DatabaseURL: "sqlite:" + path}, func(step string, _ time.Duration) {
		if first == "" {
			first = step
			if _, err := other.ExecContext(t.Context(), "COMMIT"); err != nil {
				t.Error(err)
			}
		}
	})
	if err := errors.Join(err, other.Close()); err != nil || len(applied) != 1 || !strings.HasPrefix(first, "waiting") {
		t.Errorf("applied %v after the report %q: %v", applied, first, err)
	}
}
