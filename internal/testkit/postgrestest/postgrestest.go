// Package postgrestest provides an empty PostgreSQL database for a test. The environment variable
// AURORAMESH_TEST_POSTGRES may name the server, with the DSN of a user who may create databases. Otherwise the
// package starts a temporary server from the installed initdb and postgres. All tests of a test binary share that
// server, and it ends with the process.
//
// If neither is available, the test is skipped with the reason. If AURORAMESH_TEST_REQUIRE contains "postgres" or
// is "all", it fails instead, so that CI cannot pass by skipping.
package postgrestest

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/testpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// Environment variables that select the server and make it mandatory.
const (
	EnvDSN     = testpostgres.EnvDSN
	EnvRequire = testprogram.EnvRequire
)

// Start creates an empty database for t and returns its DSN. The database is dropped at the end of the test.
func Start(t testing.TB) (dsn string) {
	t.Helper()
	return testpostgres.Empty(t)
}
