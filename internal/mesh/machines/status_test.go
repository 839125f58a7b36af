package machines_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
)

func TestMachineStandsAsideOnlyForOneThatHasWhatItLacks(t *testing.T) {
	const ok, fails, none = machines.Works, machines.Check("no answer"), machines.Check("")
	type parts struct{ database, hub machines.Check }
	for name, c := range map[string]struct {
		own, other parts
		age        time.Duration
		function   string
		want       bool
	}{
		"no database":                {parts{fails, ok}, parts{ok, fails}, 0, "notify", true},
		"no hub":                     {parts{ok, fails}, parts{ok, ok}, 0, "notify", true},
		"PostgreSQL has failed":      {parts{fails, fails}, parts{fails, ok}, 0, "notify", false},
		"the hub has failed":         {parts{ok, fails}, parts{ok, fails}, 0, "notify", false},
		"the other has no server":    {parts{ok, fails}, parts{ok, none}, 0, "notify", false},
		"the other lacks a database": {parts{ok, fails}, parts{fails, ok}, 0, "notify", false},
		"the other is silent":        {parts{fails, ok}, parts{ok, ok}, 3 * machines.StatusInterval, "notify", false},
		"only this one runs it":      {parts{fails, ok}, parts{ok, ok}, 0, "authority", false},
	} {
		all, now := &machines.Statuses{Size: 3, Own: "one"}, time.Now()
		all.Note(machines.Status{
			Machine: "two", Database: c.other.database, Hub: c.other.hub, Functions: []string{"notify"},
		}, now.Add(-c.age))
		own := machines.Status{Machine: "one", Database: c.own.database, Hub: c.own.hub}
		if got := all.HasBetter(own, c.function, now); got != c.want {
			t.Errorf("%s: it stands aside: %t", name, got)
		}
	}
}

func TestTargetsAreEqualOnlyWhileEachMachineSaysSo(t *testing.T) {
	all, began := &machines.Statuses{Size: 2, Own: "one"}, time.Now()
	at := func(seconds int) time.Time { return began.Add(time.Duration(seconds) * time.Second) }
	for _, step := range []struct {
		second, since int
		targets       map[string]string // by machine
		want          bool
	}{
		{0, 0, map[string]string{"one": "a"}, false},
		{2, 2, map[string]string{"one": "a", "two": "b"}, false},
		{4, 3, map[string]string{"one": "a", "two": "a"}, false},
		{6, 5, map[string]string{"one": "a", "two": "a"}, true},
		{20, 19, map[string]string{"one": "a", "two": "a"}, false},
	} {
		for machine, hash := range step.targets {
			all.Note(machines.Status{Machine: machine, Targets: hash}, at(step.second))
		}
		if got := all.HaveTargets("a", at(step.since), at(step.second)); got != step.want {
			t.Errorf("second %d: got %t", step.second, got)
		}
	}
}
