package bench

import (
	"errors"
	"strings"
	"testing"
)

func TestBuildProgramReportsWhyBaselineIsMissing(t *testing.T) {
	b := newTestbed(t, Options{Progress: func(line string) { t.Log(line) }})
	checkMissing := func(program, reason string) {
		t.Helper()
		_, err := b.buildProgram(t.Context(), program)
		if m := missing(""); !errors.As(err, &m) || !strings.Contains(string(m), reason) {
			t.Errorf("got %v, want the reason %q", err, reason)
		}
	}
	checkMissing("unknown", "building unknown")
	t.Chdir(t.TempDir())
	checkMissing("serf", "needs the sources")
	t.Setenv("PATH", "")
	checkMissing("serf", "needs the go command")
}
