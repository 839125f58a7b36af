package auroramesh_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/natstest"
)

func TestCIPlansHeavyStepsWhoseInputsChanged(t *testing.T) {
	natstest.Long(t)
	if _, err := os.Stat(".git"); err != nil {
		t.Skipf("SKIPPED, NOT IN A CLONE: %v", err)
	}
	dir := t.TempDir()
	sh := func(script string) []string {
		t.Helper()
		cmd := exec.Command("bash", "-eo", "pipefail", "-c", script)
		var problems strings.Builder
		cmd.Env, cmd.Stderr = append(os.Environ(), "COPY="+dir, "CI_BASE="), &problems
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, &problems)
		}
		return strings.Fields(string(out))
	}
	sh(`git ls-files -z --cached --others --exclude-standard | tar --ignore-failed-read --null -T - -c | tar -x -C "$COPY"
		cd "$COPY"; git init -q; git add -A
		git -c user.name=test -c user.email=test@example.org -c commit.gpgSign=false commit -qm base
		git rev-parse HEAD >.ci/passed; git add -A`)
	all := sh(`"$COPY"/.ci/plan all`)
	if !slices.Contains(all, "containers") || !slices.Contains(all, "./functions/...") {
		t.Fatalf("the full plan is %v", all)
	}
	for _, c := range []struct {
		change    string
		want, not []string
	}{
		{change: "echo >>README.md", not: append([]string{"./app/site"}, all...)},
		{change: "echo >>functions/staleness/staleness.go", want: []string{"./functions/staleness"},
			not: append([]string{"./functions/notify", "./app/site"}, all...)},
		{change: "echo >>cmd/auroramesh/internal/command/ingest/ingest.go",
			want: []string{"debian_package", "./cmd/auroramesh", "./cmd/auroramesh/internal/command/ingest"},
			not:  []string{"containers", "./cmd/auroramesh/internal/command/mutes"}},
		{change: "echo >>docs/connect/tutorial.md", want: []string{"debian_package"}, not: []string{"containers"}},
		{change: "rm infra/prometheus/rules.yaml", want: []string{"alert_rules"}, not: []string{"containers"}},
		{change: "touch shared/store/internal/sqldb/migrations/sqlite/9999_new.sql",
			want: []string{"benchmarks", "containers", "debian_package", "./shared/store", "./functions/staleness"}},
		{change: "echo >>app/site/site_test.go; echo >>shared/fault/fault_test.go",
			want: []string{"./app/site", "./shared/fault"}, not: append([]string{"./functions/staleness"}, all...)},
		{change: "echo >>e2e/compose/compose_test.go", want: []string{"containers"}, not: []string{"debian_package"}},
		{change: "echo >>internal/streamscan/streamscan.go", want: []string{"./internal/streamscan", "./functions/backlog"},
			not: all},
		{change: "echo >>go.mod", want: all},
		{change: "echo unknown >.ci/passed", want: all},
	} {
		got := sh(`cd "$COPY"; ` + c.change + "; .ci/plan; git checkout -q .; git clean -qf")
		for _, name := range slices.Concat(c.want, c.not) {
			if slices.Contains(got, name) != slices.Contains(c.want, name) {
				t.Errorf("after %q, the plan %v is wrong about %s", c.change, got, name)
			}
		}
	}
}
