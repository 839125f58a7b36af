package e2e_test

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

func TestCommandsTellRunningSettingsFromEditedOnes(t *testing.T) {
	t.Parallel()
	s := meshtest.NewSite(t, "berlin")
	s.Init()
	s.Serve()
	withWarnings := func(args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), sitetest.Program(t), args...)
		cmd.Env = s.Env
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	add := func(line string) { s.ReplaceIn(enrol.EnvFile, "FEDERATION_SITE_ID=", line+"\nFEDERATION_SITE_ID=") }
	if out := s.Run("doctor"); strings.Contains(out, "restart is pending") {
		t.Errorf("nothing was edited:\n%s", out)
	}

	add("RETENTION_HISTORY_DAYS=365\nRETENTION_AUDIT_DAY=400")
	for _, command := range [][]string{{"config", "show"}, {"doctor"}} {
		out, _ := withWarnings(command...) // doctor fails
		for _, want := range []string{"a restart is pending", "RETENTION_HISTORY_DAYS", "RETENTION_AUDIT_DAY is not a setting"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s lacks %q:\n%s", command, want, out)
			}
		}
	}
	shown := func() settings.Effective {
		var all []settings.Effective
		if err := json.Unmarshal([]byte(s.Run("config", "show", "--json")), &all); err != nil {
			t.Fatal(err)
		}
		return all[slices.IndexFunc(all, func(e settings.Effective) bool { return e.Name == "RETENTION_HISTORY_DAYS" })]
	}
	if e := shown(); e.Value != "90" || e.AfterRestart == nil || *e.AfterRestart != "365" {
		t.Errorf("before the restart: %+v", e)
	}
	s.Stop()
	s.Serve()
	if e := shown(); e.Value != "365" || e.AfterRestart != nil {
		t.Errorf("after the restart: %+v", e)
	}

	add("FEDERATION_BACKFILL_HOURS=week")
	for command, want := range map[string]string{"config show": "RETENTION_HISTORY_DAYS", "doctor": "jetstream"} {
		out, err := withWarnings(strings.Fields(command)...)
		if err == nil || !strings.Contains(out, want) || !strings.Contains(out, `"week"`) {
			t.Errorf("with a wrong setting, %s ends with %v, want %q and the value:\n%s", command, err, want, out)
		}
	}
	backup := filepath.Join(t.TempDir(), "berlin.tar.gz")
	if out, err := withWarnings("backup", backup); err != nil || !strings.Contains(out, "FEDERATION_BACKFILL_HOURS") {
		t.Errorf("with a wrong setting, backup ends with %v:\n%s", err, out)
	}
	s.Run("restore", "--check", backup)
}

func TestIdleSiteExportsFewSeries(t *testing.T) {
	t.Parallel()
	s := meshtest.NewSite(t, "berlin")
	s.Init()
	s.Serve()
	s.Run("doctor") // it calls each function
	families, err := s.Functions().Metrics().Gather()
	series := 0
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if series++; m.GetHistogram() != nil {
				series += len(m.GetHistogram().GetBucket()) + 2 // +Inf, the sum and the count
			}
		}
	}
	if t.Logf("%d series", series); err != nil || series > 2900 {
		t.Errorf("the site has %d series: %v", series, err)
	}
}
