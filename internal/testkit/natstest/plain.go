package natstest

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// EnvLong is the environment variable that enables the long tests.
const EnvLong = plaintest.EnvLong

// Long skips a test that takes many seconds, unless AURORAMESH_LONG is set. `.ci/run` sets it.
func Long(t testing.TB) {
	t.Helper()
	plaintest.Long(t)
}

// Main runs the tests of a package. Use it if the parallel tests mostly wait: it runs up to four of them at the same
// time, instead of one per processor, unless the flag -parallel is set. It returns the exit code, as [testing.M.Run]
// does.
func Main(m *testing.M) int { return plaintest.Main(m) }

// Limit is the time after which a waiting test fails. It is long because a busy machine must not fail a test; a test
// that passes does not reach it.
const Limit = plaintest.Limit

// Eventually waits until ok returns true and fails the test after [Limit].
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	plaintest.Eventually(t, what, ok)
}

// Within is [Eventually] with another limit. The longer it waits, the less often it calls ok, because each call takes
// processor time from the work that it waits for.
func Within(t testing.TB, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	plaintest.Within(t, limit, what, ok)
}

// ClosedAddress returns an address HOST:PORT at which nothing listens until the test ends. It is the client end of an
// open connection, so that no other program can listen there.
func ClosedAddress(t testing.TB) string {
	t.Helper()
	return plaintest.ClosedAddress(t)
}
