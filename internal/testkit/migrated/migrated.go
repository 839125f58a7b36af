// Package migrated gives tests databases with all migrations. A process migrates one database of each kind and copies
// it, which is several times faster than migrating each.
package migrated

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/testpostgres"
)

// SQLite creates a database file and its directory, and returns the DSN. It does not change an existing file, and
// creates none for a database in memory.
func SQLite(t testing.TB, path string) (dsn string) {
	t.Helper()
	if _, err := os.Stat(path); err == nil || path == ":memory:" {
		return "sqlite:" + path
	}
	content, err := sqliteFile()
	if err != nil {
		t.Fatalf("creating the template database: %v", err)
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	return "sqlite:" + path
}

var sqliteFile = sync.OnceValues(func() (content []byte, err error) {
	dir, err := os.MkdirTemp("", "auroramesh-template-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "site.db")
	if err := migrate("sqlite:" + path); err != nil {
		return nil, err
	}
	return os.ReadFile(path) // closing the database has moved the write-ahead log into the file
})

// Postgres creates a database and returns its DSN. The database is dropped at the end of the test.
func Postgres(t testing.TB) (dsn string) {
	t.Helper()
	return postgres.Copy(t)
}

var postgres = testpostgres.Template{Fill: migrate}

func migrate(dsn string) error {
	st, err := store.Open(context.Background(), dsn)
	if err != nil {
		return err
	}
	_, err = st.Migrate(context.Background())
	return errors.Join(err, st.Close())
}
