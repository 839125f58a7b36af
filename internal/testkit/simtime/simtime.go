// Package simtime runs tests with the simulated clock of testing/synctest, so that they do not wait in real time.
//
// Such a test can use SQLite and one NATS server of the package natstest. It cannot use sockets or subtests. The clock
// stands still while a goroutine waits for a socket or a mutex.
package simtime

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server/ats"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// envActive is set in the process that runs the test.
const envActive = "AURORAMESH_TEST_SIMULATED_TIME"

// Active reports whether this process runs a test with a simulated clock.
func Active() bool { return os.Getenv(envActive) != "" }

// Run runs test with a simulated clock, in parallel with other tests. It must be the only statement of its test.
//
// The test gets its own process, because nats.go keeps timers in a global pool, and a timer belongs to one clock.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if Active() {
		ats.Register() // starts a global goroutine of the NATS server, which would stop the simulated clock
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // ends the goroutines that wait for a timer
			test(t)
		})
		return
	}
	t.Parallel()
	only := "-test.run=^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	//nolint:gosec // the program is this test
	cmd := exec.CommandContext(t.Context(), os.Args[0], only, "-test.v", "-test.timeout="+plaintest.Limit.String())
	cmd.Env = append(os.Environ(), envActive+"=1")
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Fatalf("the test has not passed with a simulated clock: %v\n%s", err, out)
	}
}
