// Package dbtest runs the tests of the store on SQLite and on PostgreSQL, and has the data and the actions that the
// tests of several packages share. A test gets a whole store, so that it can prepare its data through any part.
package dbtest

import (
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
)

// Run runs each test with a new, migrated database of each kind. The subtests have the names of the functions. Those on
// PostgreSQL are long tests.
func Run(t *testing.T, tests ...func(*testing.T, Fixture)) {
	run(t, migrated.SQLite, migrated.Postgres, tests)
}

// RunUnmigrated is like [Run], but the databases have no tables.
func RunUnmigrated(t *testing.T, tests ...func(*testing.T, Fixture)) {
	run(t, func(_ testing.TB, path string) string { return "sqlite:" + path }, postgrestest.Start, tests)
}

func run(t *testing.T, sqlite func(t testing.TB, path string) (dsn string), postgres func(testing.TB) (dsn string),
	tests []func(*testing.T, Fixture)) {
	t.Parallel()
	runAll := func(t *testing.T, create func(testing.TB) (dsn string)) {
		t.Parallel()
		for _, test := range tests {
			t.Run(nameOf(test), func(t *testing.T) {
				t.Parallel()
				test(t, Fixture{create(t)})
			})
		}
	}
	t.Run("sqlite", func(t *testing.T) {
		runAll(t, func(t testing.TB) string { return sqlite(t, filepath.Join(t.TempDir(), "a dir", "50%?#ü.db")) })
	})
	t.Run("postgres", func(t *testing.T) {
		plaintest.Long(t) // each test creates a database
		runAll(t, postgres)
	})
}

func nameOf(f func(*testing.T, Fixture)) string {
	full := runtime.FuncForPC(reflect.ValueOf(f).Pointer()).Name()
	return full[strings.LastIndex(full, ".")+1:]
}

// DB returns the database of a store, for tests that need SQL or other limits.
func DB(s *store.Store) *sqldb.DB { return sqldb.Unwrap(s.Database) }
