package deploy_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

func TestSystemdUnitsAreHardened(t *testing.T) {
	analyze := testprogram.Find(t, "systemd-analyze")
	checked := 0
	for _, path := range filesIn(t, "infra/systemd") {
		if !strings.HasSuffix(path, ".service") {
			continue
		}
		// The threshold is ten times the exposure level that the command prints: 0 is the best and 10 the worst.
		out, err := exec.Command(analyze, "security", "--offline=yes", "--no-pager", "--threshold=20",
			filepath.Join(root, path)).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", path, err, out)
		}
		checked++
	}
	if checked < 4 {
		t.Errorf("only %d units were checked", checked)
	}
}
