//go:build linux

package faults_test

import (
	"slices"
	"strings"
	"testing"
)

// brokenPromises has, for each promise, a change of one line that breaks it, and a history that shows this.
var brokenPromises = []struct {
	name, promise string
	breakage
	history string
}{
	{"returned alerts are dropped", lost, breakage{
		"functions/reconcile/returned.go", "verified = append(verified, record)", "_ = record",
	}, "backup one; raise one alert1 high ids amber; check; restore one; check"},
	{"mark of exclusion stays", differs, breakage{
		"functions/reconcile/open.go", "c.origin.id, page.Admitted)", "c.origin.id, page.Admitted[:0])",
	}, "raise one alert1 high ids amber; check; gate one pri critical; excluded pri alert1; reset one pri; check"},
	{"private note is shared", leaked, breakage{
		"functions/timeline/timeline.go", "(n.Text)}, ThisSiteOnly: n.ThisSiteOnly", "(n.Text)}",
	}, "raise one alert1 high ids amber; private one alert1 note2; check"},
	{"gate stops retraction", notTaken, breakage{
		"functions/reconcile/origin.go", "case to.gate.TakesBack(a):", "case false:",
	}, "raise one alert1 high ids amber; check; gate one pri critical; retract one alert1 reason2; check"},
	{"origin ignores what cover saw", hidden, breakage{
		"internal/alert/assignment/closure.go", `seen.Worsening(w.Alert); worse != ""`, `""; worse != ""`,
	}, "raise one alert1 high ids amber; check; isolate one closed; record one alert1 host2 critical; " +
		"status sby alert1 resolved reason3; check"},
	{"list of problems is empty", silent, breakage{
		"functions/gateway/siteproblems.go", "problems.ForCaller(ctx, list.Items)", "list.Items[:0]",
	}, "lose one"},
}

// parseLine reads a history whose steps are in one line.
func parseLine(t *testing.T, line string) history {
	t.Helper()
	h, err := parseHistory(strings.ReplaceAll(line, "; ", "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// The unchanged build must pass the same histories, which shows that they alone break no promise.
func TestHistoriesFindEachBrokenPromise(t *testing.T) {
	build := wanted(t).auroramesh
	for _, c := range brokenPromises {
		h := parseLine(t, c.history)
		broken := buildBroken(t, c.breakage)
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			play(t, h, build, true).require(t)
			wrong := play(t, h, broken, true).wrong
			if t.Log(wrong); !slices.ContainsFunc(wrong, func(w string) bool { return promiseOf(w) == c.promise }) {
				t.Errorf("the history does not find that something is %s", c.promise)
			}
		})
	}
}
