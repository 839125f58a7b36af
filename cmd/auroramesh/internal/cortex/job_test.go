package cortex

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/runner"
)

func TestAnalyzerAnswersInJobDirectoryOrOnStandardOutput(t *testing.T) {
	programs, jobs := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", jobs)
	for _, c := range []struct{ name, script string }{
		{"rep.sh", `echo progress; cp "$1/input/input.json" "$1/output/output.json"`},
		{"rep.sh", `cat`},
		{"wrapper.sh", `[ $# = 0 ] && cat`},
	} {
		command := []string{"sh", filepath.Join(programs, c.name)}
		if err := os.WriteFile(command[1], []byte(c.script), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := runner.New(command, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		out, err := Definition{Command: "Rep/rep.sh"}.InJobDirectory(command, p.Output)(t.Context(), []byte("{}"), 99)
		if err != nil || strings.TrimSpace(string(out)) != "{}" {
			t.Errorf("%s: got %q, %v", c.script, out, err)
		}
	}
	if left, err := os.ReadDir(jobs); err != nil || len(left) > 0 {
		t.Errorf("job directories remain: %v, %v", left, err)
	}
}
