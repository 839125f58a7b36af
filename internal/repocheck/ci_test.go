package repocheck_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// passedTests returns the output of a run in which all tests pass that .ci/run requires.
func passedTests(t *testing.T) string {
	t.Helper()
	var out strings.Builder
	for _, name := range append(threatTests(t), "TestJoinedSitesUseStandbyWhilePrimaryIsAway") {
		fmt.Fprintf(&out, "--- PASS: %s (0.00s)\n", name)
	}
	return out.String()
}

// runCI runs .ci/run with testdata/standin for the programs that it calls, and returns its exit code and output.
func runCI(t *testing.T, fail, result string, args ...string) (code int, out string) {
	t.Helper()
	testprogram.Find(t, "python3")
	standIn, err := filepath.Abs("internal/repocheck/testdata/standin")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, name := range []string{"go", "gofmt", "git", "golangci-lint", "govulncheck", "docker", "apt-get"} {
		if err := os.Symlink(standIn, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), testprogram.Find(t, "bash"), append([]string{".ci/run"}, args...)...)
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "FAIL="+fail, "RESULT="+result,
		"GOFLAGS=-run=NONE", "AURORAMESH_FAULTS_ONLY=none") // the stand-in fails if it gets these
	text, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(text)
}

// passedSteps returns the steps that a successful run of .ci/run has timed.
func passedSteps(t *testing.T, args ...string) (names []string) {
	t.Helper()
	code, out := runCI(t, "", passedTests(t), args...)
	if code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	for _, m := range regexp.MustCompile(`(?m)^== (\w+): `).FindAllStringSubmatch(out, -1) {
		names = append(names, m[1])
	}
	return slices.Sorted(slices.Values(names))
}

// documentedSteps returns the first column of the table in CONTRIBUTING.md that has the given heading.
func documentedSteps(t *testing.T, heading string) (names []string) {
	t.Helper()
	_, table, _ := strings.Cut(read(t, "CONTRIBUTING.md"), "\n| "+heading+" |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, m := range regexp.MustCompile("\n\\| `(\\w+)` \\|").FindAllStringSubmatch(table, -1) {
		names = append(names, m[1])
	}
	return names
}

func TestCIRunsDocumentedSteps(t *testing.T) {
	t.Parallel()
	standard := append(documentedSteps(t, "Standard step"), "install")
	for argument, want := range map[string][]string{
		"":              standard,
		"full":          slices.Concat(standard, documentedSteps(t, "Heavy step")),
		"times  format": {"install", "times", "format"},
	} {
		if got := passedSteps(t, strings.Fields(argument)...); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf(".ci/run %s runs %v, want %v", argument, got, want)
		}
	}
}

func TestCIFailsIfCommandOfStepFails(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	for _, c := range []struct{ argument, command, step string }{
		{"", "gofmt", "format"},
		{"", "go mod tidy", "format"},
		{"", "golangci-lint run", "lint"},
		{"", "auroramesh simulate", "walkthrough"},
		{"", "go test ./...", "tests"},
		{"", " -race ", "race"},
		{"", "./e2e/faults", "faults"},
		{"", "./e2e/released", "contracts"},
		{"times", "^TestTime", "times"},
		{"", "./e2e/deployed", "operations"},
		{"failover", "./e2e/failover", "failover"},
		{"machines", "./e2e/failover", "machines"},
		{"race_long", "./e2e/console", "race_long"},
		{"manifests", "go mod tidy", "manifests"},
		{"benchmarks", "go vet", "benchmarks"},
		{"vulnerabilities", "go mod download", "vulnerabilities"},
		{"vulnerabilities", "govulncheck -db", "vulnerabilities"},
		{"containers", "docker info", "containers"},
		{"debian_package", "docker info", "debian_package"},
	} {
		code, out := runCI(t, c.command, passedTests(t), strings.Fields(c.argument)...)
		if code == 0 || !strings.Contains(out, "== "+c.step+" FAILED") {
			t.Errorf("if %q fails, the exit code is %d, want a failure of %s:\n%s", c.command, code, c.step, out)
		}
	}
}

func TestCIFailsIfTestsOfStepDoNotRun(t *testing.T) {
	t.Parallel()
	for _, result := range []string{
		"testing: warning: no tests to run",
		passedTests(t) + "--- SKIP: TestTwo (0.00s)",
		"    source_test.go:9: SKIPPED, NOT RUN WITH VERSION 0.1.0\n" + passedTests(t), // in a subtest
	} {
		if code, out := runCI(t, "", result, "faults"); code == 0 {
			t.Errorf("the step passed:\n%s", out)
		}
	}
}

func TestCIFailsIfTestOfThreatDoesNotRun(t *testing.T) {
	t.Parallel()
	missing := threatTests(t)[0]
	code, out := runCI(t, "", strings.ReplaceAll(passedTests(t), missing, "TestOther"))
	if code == 0 || !strings.Contains(out, "must run these tests whole:\n"+missing+"\n") {
		t.Errorf("exit code %d, want a failure that names %s:\n%s", code, missing, out)
	}
}

func TestCISkipsOnlyTestsThatHavePassedWhole(t *testing.T) {
	t.Parallel()
	const ofRaceDetector = `{"Package": "p", "Action": "pass", "Test": "TestCIRunsDocumentedSteps"}
{"Package": "p", "Action": "skip", "Test": "TestGoCodeInGuidesWorks/long"}
{"Package": "p", "Action": "pass", "Test": "TestGoCodeInGuidesWorks"}
{"Package": "p", "Action": "pass", "Test": "TestMain"}` // a name that several packages have
	// The stand-in fails when it gets this command.
	const command = "go test ./... -skip ^(TestCIRunsDocumentedSteps)$ "
	if _, out := runCI(t, command, ofRaceDetector, "race", "tests"); !strings.Contains(out, "== tests FAILED") {
		t.Errorf("the step has not run %q:\n%s", command, out)
	}
}

func TestCIRejectsUnknownStepBeforeItRunsAny(t *testing.T) {
	t.Parallel()
	code, out := runCI(t, "", passedTests(t), "format", "fautls")
	if code != 2 || !strings.HasPrefix(out, `invalid step "fautls"`) || !strings.Contains(out, " faults ") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
