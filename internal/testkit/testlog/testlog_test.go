package testlog_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

// observed is a test whose result and output the real test decides and reads.
type observed struct {
	testing.TB
	hasFailed bool
	output    strings.Builder
	cleanups  []func()
}

func (o *observed) Failed() bool                    { return o.hasFailed }
func (o *observed) Cleanup(f func())                { o.cleanups = append(o.cleanups, f) }
func (o *observed) Logf(format string, args ...any) { fmt.Fprintf(&o.output, format+"\n", args...) }

func (o *observed) end() {
	for _, f := range slices.Backward(o.cleanups) {
		f()
	}
}

func TestFailedTestKeepsWholeLogsAndPrintsWhere(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	test := &observed{TB: t}
	first, second := testlog.Open(test, "one/site/serve"), testlog.Open(test, "two/site/serve")
	whole := "first line\n" + strings.Repeat("a further line\n", 1000) + "last line\n"
	fmt.Fprint(first, whole)
	test.Cleanup(func() { // the test fails only while it stops a site
		fmt.Fprint(testlog.Open(test, "two/site/serve"), "stopping failed")
		test.hasFailed = true
	})
	test.end()

	if first.Text(t) != whole || second.Text(t) != "stopping failed" {
		t.Errorf("the logs contain %d bytes and %q", len(first.Text(t)), second.Text(t))
	}
	for _, want := range []string{filepath.Dir(first.Name()), "last line", "stopping failed"} {
		if !strings.Contains(test.output.String(), want) {
			t.Errorf("the test has printed %q, want %q", test.output.String(), want)
		}
	}
}

func TestPassedTestLeavesNoLogs(t *testing.T) {
	test := &observed{TB: t}
	log := testlog.Open(test, "site")
	test.end()
	if _, err := os.Stat(filepath.Dir(log.Name())); !os.IsNotExist(err) || test.output.Len() > 0 {
		t.Errorf("reading the folder ends with %v, and the test has printed %q", err, test.output.String())
	}
}
