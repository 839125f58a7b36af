// Package promtest runs Prometheus and promtool in tests, and finds unknown metrics in expressions.
//
// If Prometheus is not installed, a test is skipped. If AURORAMESH_TEST_REQUIRE contains "prometheus" or is "all", as
// in CI, the test fails instead.
package promtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// EnvRequire is the environment variable that lists the programs whose tests must not be skipped.
const EnvRequire = testprogram.EnvRequire

// Binary returns the path of prometheus or promtool.
func Binary(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		testprogram.Missing(t, "prometheus", err)
	}
	return path
}

// Run runs promtool in dir and reports an error if it fails.
func Run(t testing.TB, dir string, args ...string) {
	t.Helper()
	cmd := exec.Command(Binary(t, "promtool"), args...) //nolint:gosec // the installed promtool
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

var (
	documented = regexp.MustCompile("(?m)^\\| `(aurora_[a-z_]+)` \\| ([a-z]+) \\|")
	named      = regexp.MustCompile(`\baurora_[a-z_]+`)
)

// Figures returns the names of all series in docs/reference/metrics.md below root. Another test compares that file with
// the metrics of a running demo. A histogram has three series.
func Figures(t testing.TB, root string) map[string]bool {
	t.Helper()
	doc, err := os.ReadFile(filepath.Join(root, "docs", "reference", "metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, m := range documented.FindAllStringSubmatch(string(doc), -1) {
		if m[2] != "histogram" {
			names[m[1]] = true
			continue
		}
		for _, part := range []string{"_bucket", "_sum", "_count"} {
			names[m[1]+part] = true
		}
	}
	if len(names) < 20 {
		t.Fatalf("docs/reference/metrics.md contains only %d series", len(names))
	}
	return names
}

// Unknown returns the metrics of auroramesh in an expression that are not in known.
func Unknown(expr string, known map[string]bool) (unknown []string) {
	for _, name := range named.FindAllString(expr, -1) {
		if !known[name] {
			unknown = append(unknown, name)
		}
	}
	return unknown
}
