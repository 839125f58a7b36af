// Package plaintest has the test helpers that need no NATS server. Package natstest offers them too, but a test program
// that imports natstest takes much longer to link.
package plaintest

import (
	"flag"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/function/fallback"
)

func init() {
	// The fallback timers would do the work of a missing wake-up long before Eventually reaches its limit.
	fallback.Suspend()
	// Tests have small heaps and much garbage. This is the value that .ci/run sets.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300)
	}
}

// EnvLong is the environment variable that enables the long tests.
const EnvLong = "AURORAMESH_LONG"

// Long skips a test that takes many seconds, unless AURORAMESH_LONG is set. `.ci/run` sets it.
func Long(t testing.TB) {
	t.Helper()
	if os.Getenv(EnvLong) == "" {
		t.Skip("SKIPPED, LONG TEST: set " + EnvLong + "=1 to run it")
	}
}

// HasRaceDetector reports whether the test program was built with the race detector.
func HasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// Main runs the tests of a package. Use it if the parallel tests mostly wait: it runs up to four of them at the same
// time, instead of one per processor, unless the flag -parallel is set. It returns the exit code, as [testing.M.Run]
// does.
func Main(m *testing.M) int { return runParallel(m, "4") }

// MainWide is [Main] with sixteen tests at the same time. Use it if they start single functions, and no whole sites.
// Under the race detector it is [Main], because these tests then compute more than they wait.
func MainWide(m *testing.M) int {
	if HasRaceDetector() {
		return Main(m)
	}
	return runParallel(m, "16")
}

func runParallel(m *testing.M, limit string) int {
	flag.Parse()
	set := false
	flag.Visit(func(f *flag.Flag) { set = set || f.Name == "test.parallel" })
	if !set {
		if err := flag.Set("test.parallel", limit); err != nil {
			panic(err)
		}
	}
	return m.Run()
}

// Limit is the time after which a waiting test fails. It is long because a busy machine must not fail a test; a test
// that passes does not reach it.
const Limit = 2 * time.Minute

// Eventually waits until ok returns true and fails the test after [Limit].
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Within(t, Limit, what, ok)
}

// Within is [Eventually] with another limit. The longer it waits, the less often it calls ok, because each call takes
// processor time from the work that it waits for.
func Within(t testing.TB, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	for start := time.Now(); !ok(); {
		waited := time.Since(start)
		if waited > limit {
			t.Fatalf("timeout after %v while waiting until %s", limit, what)
		}
		time.Sleep(min(max(waited/20, 5*time.Millisecond), 100*time.Millisecond))
	}
}

// ClosedAddress returns an address HOST:PORT at which nothing listens until the test ends. It is the client end of an
// open connection, so that no other program can listen there.
func ClosedAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.LocalAddr().String()
}
