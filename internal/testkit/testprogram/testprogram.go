// Package testprogram finds the programs of other projects with which tests run, and decides whether a test may be
// skipped without them.
package testprogram

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// EnvRequire is the environment variable that lists the programs whose tests must not be skipped. The value "all"
// stands for every program.
const EnvRequire = "AURORAMESH_TEST_REQUIRE"

// Find returns the path of the first of the programs that is installed, also in /usr/sbin. If none is, it calls
// [Missing] with the first name.
func Find(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		for _, candidate := range []string{name, "/usr/sbin/" + name} {
			if path, err := exec.LookPath(candidate); err == nil {
				return path
			}
		}
	}
	Missing(t, names[0], errors.New("it is not installed"))
	return ""
}

// Missing ends a test that cannot use the program name. The test fails if [EnvRequire] lists the program, and is
// skipped otherwise.
func Missing(t testing.TB, name string, reason error) {
	t.Helper()
	if required := os.Getenv(EnvRequire); required == "all" || strings.Contains(required, name) {
		t.Fatalf("%s is required by %s=%s: %v", name, EnvRequire, required, reason)
	}
	t.Skipf("SKIPPED, NOT TESTED WITH %s: %v", name, reason)
}
