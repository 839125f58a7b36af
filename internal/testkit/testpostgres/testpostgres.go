// Package testpostgres creates the PostgreSQL databases of tests. Package postgrestest documents how it finds a server.
package testpostgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// EnvDSN is the environment variable that selects the server.
const EnvDSN = "AURORAMESH_TEST_POSTGRES"

// Check ends the test if PostgreSQL could not be started. If PostgreSQL is neither installed nor required, Check skips
// the test. Otherwise the test fails.
func Check(t testing.TB, err error) {
	t.Helper()
	switch {
	case errors.Is(err, localpostgres.ErrNotInstalled):
		testprogram.Missing(t, "postgres", fmt.Errorf("%w; or set %s to a DSN", err, EnvDSN))
	case err != nil:
		t.Fatalf("starting PostgreSQL: %v", err)
	}
}

// Empty creates an empty database and returns its DSN. The database is dropped at the end of the test.
func Empty(t testing.TB) (dsn string) {
	t.Helper()
	return create(t, "")
}

// Template creates databases that all have the same content. It fills one database and copies it, which is faster than
// filling each.
type Template struct {
	// Fill writes the content to the empty database with the given DSN, and closes its connections.
	Fill func(dsn string) error

	once sync.Once
	name string
	err  error
}

// Copy creates a database with the content of the template and returns its DSN. The database is dropped at the end of
// the test.
func (p *Template) Copy(t testing.TB) (dsn string) {
	t.Helper()
	if os.Getenv(EnvDSN) != "" { // this server outlives the process, so a template would stay on it
		dsn = Empty(t)
		if err := p.Fill(dsn); err != nil {
			t.Fatalf("filling the database: %v", err)
		}
		return dsn
	}
	admin := server(t)
	p.once.Do(func() {
		if p.name, p.err = createDatabase(admin, ""); p.err == nil {
			p.err = p.Fill(dsnOf(admin, p.name))
		}
	})
	if p.err != nil {
		t.Fatalf("creating the template database: %v", p.err)
	}
	return create(t, p.name)
}

// create creates a database that is dropped at the end of the test, and returns its DSN.
func create(t testing.TB, template string) (dsn string) {
	t.Helper()
	admin := server(t)
	name, err := createDatabase(admin, template)
	if err != nil {
		t.Fatalf("creating a database: %v", err)
	}
	t.Cleanup(func() {
		if err := execute(admin, "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
			t.Errorf("dropping the database: %v", err)
		}
	})
	return dsnOf(admin, name)
}

// server returns the address of a user who may create databases.
func server(t testing.TB) url.URL {
	t.Helper()
	admin := os.Getenv(EnvDSN)
	if admin == "" {
		running, err := cluster()
		Check(t, err)
		admin = running.DSN()
	}
	u, err := url.Parse(admin)
	if err != nil || u.Scheme == "" {
		t.Fatalf("%s must be a URL such as postgres://user@host/postgres", EnvDSN)
	}
	return *u
}

// cluster starts the server that all tests of this test binary share. Only the first call starts it.
var cluster = sync.OnceValues(func() (*localpostgres.Running, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return localpostgres.Run(ctx, "fsync=off", "synchronous_commit=off", "full_page_writes=off", "max_connections=200")
})

func dsnOf(admin url.URL, database string) string {
	admin.Path = "/" + database
	return admin.String()
}

// createDatabase creates a copy of template, or an empty database if template is "". If possible, an empty database
// uses a collation that ignores punctuation, as on most servers. Such a collation reveals code that relies on the order
// of bytes.
func createDatabase(admin url.URL, template string) (name string, err error) {
	name = "auroramesh_test_" + strings.ToLower(rand.Text())
	if template != "" {
		return name, execute(admin, fmt.Sprintf("CREATE DATABASE %s TEMPLATE %s", name, template))
	}
	empty := "CREATE DATABASE " + name + " TEMPLATE template0 ENCODING 'UTF8'"
	english := execute(admin, empty+" LOCALE_PROVIDER icu ICU_LOCALE 'en-US-u-ka-shifted'")
	if english == nil {
		return name, nil
	}
	if err := execute(admin, empty); err != nil {
		return "", errors.Join(english, err)
	}
	return name, nil
}

func execute(admin url.URL, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	conn, err := pgx.Connect(ctx, admin.String())
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, sql)
	return errors.Join(err, conn.Close(ctx))
}
