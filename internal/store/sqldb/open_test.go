package sqldb_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestInvalidDSNErrorShowsAllowedFormsWithoutPassword(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dsn := range []string{
		"", "hunter2", "mysql://u:hunter2@h/d", "postgres:hunter2", "postgres//u:hunter2@h/d", "host=h password=hunter2",
		"sqlite:", "sqlite://u:hunter2@h/d", "sqlite:a\x00b", "sqlite", "SQLITE:x",
		"postgres://u:hunter2@h:port/d", "postgres://u:hunter2@h/d?sslmode=hunter2", "postgres://u:hunter2@h/%zz",
		"postgresql://u:hunter2%@h/d",
		"u:hunter2@h/d", "hunter2:x",
	} {
		s, err := store.Open(t.Context(), dsn)
		if s != nil || !fault.Is(err, fault.Invalid) {
			t.Errorf("%q gives %v, %v", dsn, s, err)
			continue
		}
		if strings.Contains(err.Error(), "hunter2") && dsn != "hunter2:x" {
			t.Errorf("the error for %q contains the password: %v", dsn, err)
		}
		if !strings.Contains(err.Error(), "sqlite:PATH") && !strings.Contains(err.Error(), "postgres://USER") {
			t.Errorf("%q: the error does not contain the allowed forms: %v", dsn, err)
		}
	}
}

func TestSQLiteHasPrivateFilesAndRequiredPragmas(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "deep", "er", "site.db")
	s := dbtest.Fixture{DSN: "sqlite:" + path}.Migrated(t)
	for path, want := range map[string]fs.FileMode{
		filepath.Join(dir, "deep"): 0o700, filepath.Dir(path): 0o700, path: 0o600, path + "-wal": 0o600,
	} {
		info, err := os.Stat(path)
		if err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: mode %v, error %v, want %v", path, info.Mode(), err, want)
		}
	}
	for pragma, want := range map[string]string{
		"journal_mode": "wal", "synchronous": "2", "foreign_keys": "1", "busy_timeout": "5000",
	} {
		for name, db := range map[string]interface {
			scan(string) (string, error)
		}{"reader": pragmas{t, s, false}, "writer": pragmas{t, s, true}} {
			if got, err := db.scan(pragma); err != nil || got != want {
				t.Errorf("%s of the %s is %q, error %v, want %q", pragma, name, got, err, want)
			}
		}
	}
}

type pragmas struct {
	t      *testing.T
	s      *store.Store
	writer bool
}

func (p pragmas) scan(name string) (value string, err error) {
	db := dbtest.DB(p.s).Reader
	if p.writer {
		db = dbtest.DB(p.s).Writer
	}
	return value, db.QueryRowContext(p.t.Context(), "PRAGMA "+name).Scan(&value)
}

func TestReaderSeesWritesInMemoryDatabase(t *testing.T) {
	s := dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)
	a := dbtest.AlertOf(t, "in memory", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
}

func TestOpenErrorShowsUnusableSQLitePath(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file,
		[]byte("this is no database, but longer than the header that SQLite reads first, which has a hundred bytes"),
		0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, filepath.Join(file, "below.db"), t.TempDir()} {
		if _, err := store.Open(t.Context(), "sqlite:"+path); err == nil ||
			!strings.Contains(err.Error(), strings.TrimSuffix(path, "/below.db")) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestUnreachablePostgresReturnsUnavailableError(t *testing.T) {
	s := dbtest.Fixture{DSN: "postgres://u:hunter2@" + plaintest.ClosedAddress(t) + "/d?sslmode=disable"}.Open(t)
	err := s.Ready(t.Context())
	dbtest.IsFault(t, err, fault.Unavailable, "the database does not answer")
	if strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error contains the password: %v", err)
	}
}

// While another process writes, a write is Unavailable and not Internal.
func TestWriteToBusySQLiteReturnsUnavailableError(t *testing.T) {
	f := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "x.db")}
	s, other := f.Migrated(t), f.Open(t)
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "PRAGMA busy_timeout = 1"); err != nil {
		t.Fatal(err)
	}
	tx, err := dbtest.DB(other).Writer.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = s.RaiseAlert(t.Context(), dbtest.AlertOf(t, "a", dbtest.T0), nil)
	dbtest.IsFault(t, err, fault.Unavailable, "storing the alert")
	if _, err := s.Links(t.Context()); err != nil {
		t.Errorf("a reader fails during a write: %v", err)
	}
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}
}

// A write to a full disk is retried and does not become a dead letter.
func TestWriteToFullSQLiteIsUnavailableUntilSpaceIsFree(t *testing.T) {
	s := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "x.db")}.Migrated(t)
	var pages int
	if err := dbtest.DB(s).Writer.QueryRowContext(t.Context(), "PRAGMA page_count").Scan(&pages); err != nil {
		t.Fatal(err)
	}
	allow := func(n int) {
		t.Helper()
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), fmt.Sprintf("PRAGMA max_page_count = %d", n)); err != nil {
			t.Fatal(err)
		}
	}
	allow(pages)
	a := dbtest.AlertOf(t, "a", dbtest.T0)
	a.RawLog = strings.Repeat("x", 100_000)
	_, _, err := s.RaiseAlert(t.Context(), a, nil)
	dbtest.IsFault(t, err, fault.Unavailable, "storing the alert")
	allow(pages + 1000)
	if _, created, err := s.RaiseAlert(t.Context(), a, nil); err != nil || !created {
		t.Errorf("after the repair: created %v, %v", created, err)
	}
}
