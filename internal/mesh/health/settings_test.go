package health_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/settings"
)

func TestDifferentSettingNamesMachineAndBecomesUrgent(t *testing.T) {
	now := time.Now()
	report := func(machine, version string, age time.Duration, variables map[string]string) machines.Report {
		s, _ := settings.Load(variables) // an example may need further settings
		r := machines.Report{Status: machines.Status{Machine: machine, Version: version}, Values: s.Shared()}
		r.Since = map[string]time.Time{}
		for name := range r.Values {
			r.Since[name] = now.Add(-age)
		}
		return r
	}
	one, three := report("one", "1", time.Hour, map[string]string{}), report("three", "1", time.Hour, map[string]string{})
	for _, v := range settings.Variables() {
		if v.Example == v.Default {
			continue
		}
		changed := map[string]string{v.Name: v.Example}
		find := func(version string, age time.Duration) []problems.Problem {
			return health.OfSettings([]machines.Report{one, three, report("two", version, age, changed)}, now)
		}
		lasting := find("1", 11*time.Minute)
		if _, isShared := one.Values[v.Name]; !isShared {
			if lasting != nil {
				t.Errorf("%s belongs to a machine, but is the problem %+v", v.Name, lasting)
			}
			continue
		}
		if len(lasting) != 1 || !strings.Contains(lasting[0].Detail, v.Name+" on two differs from that on one, three") ||
			lasting[0].Kind != problems.Settings || !problems.IsUrgent(lasting[0].Kind) {
			t.Fatalf("%s: got %+v", v.Name, lasting)
		}
		for _, early := range [][]problems.Problem{find("1", 9*time.Minute), find("2", time.Hour)} {
			if len(early) != 1 || early[0].Kind == problems.Settings {
				t.Errorf("%s: a recent change, or one with an upgrade, gives %+v", v.Name, early)
			}
		}
	}
	secret := report("two", "1", 0, map[string]string{"OIDC_CLIENT_SECRET": "hunter2"}).Values["OIDC_CLIENT_SECRET"]
	if strings.Contains(secret, "hunter2") {
		t.Errorf("a report has the secret %q", secret)
	}
}
