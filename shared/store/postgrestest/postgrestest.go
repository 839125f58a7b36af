// Package postgrestest provides an empty PostgreSQL database for a test. The environment variable
// AURORAMESH_TEST_POSTGRES may name the server, with the DSN of a user who may create databases. Otherwise the
// package starts a temporary server from the installed initdb and postgres. All tests of a test binary share that
// server, and it ends with the process.
//
// If neither is available, the test is skipped with the reason. If AURORAMESH_TEST_REQUIRE contains "postgres", it
// fails instead, so that CI cannot pass by skipping.
package postgrestest

import (
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/shared/store/localpostgres"
)

// Environment variables that select the server and make it mandatory.
const (
	EnvDSN     = "AURORAMESH_TEST_POSTGRES"
	EnvRequire = "AURORAMESH_TEST_REQUIRE"
)

func skip(t testing.TB, err error) {
	t.Helper()
	t.Skipf("SKIPPED, NOT TESTED ON POSTGRESQL: %v; or set %s to a DSN", err, EnvDSN)
}

// Start creates an empty database for t and returns its DSN. The database is dropped at the end of the test.
func Start(t testing.TB) (dsn string) {
	t.Helper()
	admin := os.Getenv(EnvDSN)
	if admin == "" {
		running, err := cluster()
		switch {
		case errors.Is(err, localpostgres.ErrNotInstalled) && !strings.Contains(os.Getenv(EnvRequire), "postgres"):
			skip(t, err)
		case err != nil:
			t.Fatalf("starting PostgreSQL: %v", err)
		}
		admin = running.DSN()
	}
	name := "auroramesh_test_" + strings.ToLower(rand.Text())
	if err := createDatabase(admin, name); err != nil {
		t.Fatalf("creating a database: %v", err)
	}
	t.Cleanup(func() {
		if err := execute(admin, "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
			t.Errorf("dropping the database: %v", err)
		}
	})
	u, err := url.Parse(admin)
	if err != nil || u.Scheme == "" {
		t.Fatalf("%s must be a URL such as postgres://user@host/postgres", EnvDSN)
	}
	u.Path = "/" + name
	return u.String()
}

// createDatabase creates a database. If possible, the database uses a collation that ignores punctuation, as on most
// servers. Such a collation reveals code that relies on the order of bytes.
func createDatabase(admin, name string) error {
	english := execute(admin,
		"CREATE DATABASE "+name+" TEMPLATE template0 ENCODING 'UTF8' LOCALE_PROVIDER icu ICU_LOCALE 'en-US-u-ka-shifted'")
	if english == nil {
		return nil
	}
	if err := execute(admin, "CREATE DATABASE "+name+" TEMPLATE template0 ENCODING 'UTF8'"); err != nil {
		return errors.Join(english, err)
	}
	return nil
}

func execute(dsn, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}

// cluster starts the server that all tests of this test binary share. Only the first call starts it.
var cluster = sync.OnceValues(func() (*localpostgres.Running, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return localpostgres.Run(ctx, "fsync=off", "synchronous_commit=off", "full_page_writes=off", "max_connections=200")
})
