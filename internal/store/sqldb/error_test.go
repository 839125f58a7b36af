package sqldb_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	sqlitelib "modernc.org/sqlite/lib"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Errors that disappear by themselves or after a repair are Unavailable, so that the message is retried. Errors that
// every attempt would get are Internal.
func TestPostgresErrorCodesMapToFaultCodes(t *testing.T) {
	t.Parallel()
	s := dbtest.Fixture{DSN: postgrestest.Start(t)}.Open(t)
	for message, codes := range map[string][]string{
		sqldb.NoAnswer: {"08006", "25P03", "40001", "40P01", "55006", "55P03", "57P01", "57P03"},
		sqldb.Broken: {
			"28000", "3D000", "3F000", "42501", "42703", "42P01", "53100", "53200", "58000", "58030",
			"58P01", "XX001", "XX002",
		},
		sqldb.NoConnection:          {"53300"},
		"the database is read-only": {"25006"},
		sqldb.TooSlow:               {"57014", "25P04"},
		"":                          {"22001", "22P05", "23502", "23505", "23514", "42601", "54000", "XX000"},
	} {
		for _, code := range codes {
			_, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
				fmt.Sprintf("DO $$ BEGIN RAISE EXCEPTION USING ERRCODE = '%s'; END $$", code))
			if err == nil {
				t.Fatalf("%s is no error", code)
			}
			want := map[string]fault.Code{"": fault.Internal, sqldb.TooSlow: fault.Timeout}[message]
			if want == "" {
				want = fault.Unavailable
			}
			err = sqldb.Failed("storing", err)
			dbtest.IsFault(t, err, want, "storing: ")
			dbtest.IsFault(t, err, want, code)
			if f := fault.Of(err); message != "" && f.Message != message {
				t.Errorf("%s has the message %q, want %q", code, f.Message, message)
			}
		}
	}
}

func TestSQLiteErrorCodesMapToFaultCodes(t *testing.T) {
	for message, codes := range map[string][]int{
		sqldb.NoAnswer: {sqlitelib.SQLITE_BUSY, sqlitelib.SQLITE_LOCKED, sqlitelib.SQLITE_PROTOCOL, sqlitelib.SQLITE_SCHEMA},
		sqldb.Broken: {
			sqlitelib.SQLITE_FULL, sqlitelib.SQLITE_IOERR, sqlitelib.SQLITE_NOLFS, sqlitelib.SQLITE_NOMEM,
			sqlitelib.SQLITE_READONLY,
			sqlitelib.SQLITE_CANTOPEN, sqlitelib.SQLITE_PERM, sqlitelib.SQLITE_CORRUPT, sqlitelib.SQLITE_NOTADB,
		},
		"": {
			sqlitelib.SQLITE_ERROR, sqlitelib.SQLITE_TOOBIG, sqlitelib.SQLITE_CONSTRAINT, sqlitelib.SQLITE_MISMATCH,
			sqlitelib.SQLITE_MISUSE, sqlitelib.SQLITE_RANGE,
		},
	} {
		want := fault.Unavailable
		if message == "" {
			want = fault.Internal
		}
		for _, code := range codes {
			if kind, why := sqldb.KindOfSQLite(code); kind != want || why != message {
				t.Errorf("%d is %s %q, want %s %q", code, kind, why, want, message)
			}
		}
	}
}

// The file system can become read-only after a disk error.
func TestWriteToReadOnlySQLiteIsUnavailableUntilItIsWritable(t *testing.T) {
	s := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "x.db")}.Migrated(t)
	for _, readOnly := range []bool{true, false} {
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
			fmt.Sprintf("PRAGMA query_only = %v", readOnly)); err != nil {
			t.Fatal(err)
		}
		_, created, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, "a", dbtest.T0), nil)
		if readOnly {
			dbtest.IsFault(t, err, fault.Unavailable, "storing the alert: "+sqldb.Broken)
		} else if err != nil || !created {
			t.Errorf("after the repair: created %v, %v", created, err)
		}
	}
}

func TestDamagedSQLiteReturnsUnavailableError(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.db")
	if err := os.WriteFile(path, []byte(strings.Repeat("no database", 1000)), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(t.Context(), "sqlite:"+path)
	if err == nil {
		t.Cleanup(func() {
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
		err = s.Ready(t.Context())
	}
	dbtest.IsFault(t, err, fault.Unavailable, sqldb.Broken)
}
