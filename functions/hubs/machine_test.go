package hubs

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestStandbyConfirmsRosterOnlyWhenAllMachinesHaveAppliedIt(t *testing.T) {
	report := func(id string, isApplied bool) enrol.Report {
		return enrol.Report{Roster: federation.RosterState{ID: id, Applied: isApplied}}
	}
	for name, c := range map[string]struct {
		other              enrol.Report
		missing            []string
		standby, secondary bool
	}{
		"all":     {report("new", true), nil, true, true},
		"late":    {report("old", true), nil, false, false},
		"failing": {report("new", false), nil, false, false},
		"absent":  {report("new", true), []string{"three"}, false, true},
	} {
		x := enrol.Exchanged{Reports: []enrol.Report{report("new", true), c.other}, Missing: c.missing}
		stored := federation.RosterState{ID: "new"}
		if standby, secondary := combine(stored, x, true).Applied, combine(stored, x, false).Applied; standby != c.standby ||
			secondary != c.secondary {
			t.Errorf("%s: a standby confirms: %t, a secondary: %t", name, standby, secondary)
		}
	}
}

func TestChangedListOutdatesPermissionsOnceWithAnyClock(t *testing.T) {
	var p permissions
	for i, step := range []struct {
		started, list int64
		want          bool
	}{{100, 90, false}, {100, 50, true}, {100, 50, true}, {40, 50, false}, {60, 70, true}, {65, 70, false}} {
		c := uplink.Connection{Start: time.Unix(step.started, 0)}
		if got := p.areOutdated(c, time.Unix(step.list, 0)); got != step.want {
			t.Errorf("step %d: outdated is %t", i, got)
		}
	}
}
