package bench

import (
	"encoding/json"
	"strings"
	"testing"
)

// newResult returns a result of three rounds with the values 0.1, 1 and 10 times those of the sample.
func newResult(unit string, s Sample, goals ...Goal) Result {
	r := Result{Unit: unit, Goal: Workload{Unit: unit, Goals: goals}.Goal(), Goals: goals, NotRun: "no baseline"}
	for _, n := range []float64{0.1, 1, 10} {
		r.Own.Samples = append(r.Own.Samples, Sample{Value: n * s.Value, P99: n * s.P99, Memory: n * s.Memory})
	}
	r.summarise()
	return r
}

func TestGoalIsReachedIfValueIsWithinBound(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		goal     Goal
		measured float64
		reached  bool
		text     string
	}{
		{atLeast(2), 2, true, "at least 2 ms"},
		{atLeast(1000), 2, false, "at least 1000 ms"},
		{atMost(2), 2, true, "at most 2 ms"},
		{atMost(0.5), 2, false, "at most 0.5 ms"},
		{p99AtMost(5), 7, false, "P99 at most 5 ms"},
		{memoryAtMost(150), 100, true, "memory at most 150 MB"},
		{memoryAtMost(50), 100, false, "memory at most 50 MB"},
	} {
		r := newResult(milliseconds, Sample{Value: 2, P99: 7, Memory: 100}, c.goal)
		g := r.Goals[0]
		if r.Goal != c.text || g.Measured == nil || *g.Measured != c.measured || *g.Reached != c.reached {
			t.Errorf("got %q, %+v, want %q, measured %g, reached %t", r.Goal, g, c.text, c.measured, c.reached)
		}
	}
}

func TestVerdictStatesEachGoal(t *testing.T) {
	t.Parallel()
	r := newResult(requests, Sample{Value: 2}, atLeast(0.5), atMost(1), memoryAtMost(1))
	want := "≥ 0.5 requests/s: reached; ≤ 1 requests/s: NOT reached; memory ≤ 1 MB: not measured"
	if got := r.Verdict(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	r = Result{Goal: Workload{NoGoal: "(it shows what detection costs)"}.Goal()}
	if got, want := r.Verdict(), "none (it shows what detection costs)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestResultJSONOmitsUnmeasuredValues(t *testing.T) {
	t.Parallel()
	data, err := json.Marshal(newResult(alarms, Sample{}, atMost(0), memoryAtMost(1)))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`{"what":"value","at":"most","bound":0,"measured":0,"reached":true}`, `{"what":"memory_mb","at":"most","bound":1}`,
	} {
		if !strings.Contains(string(data), want) {
			t.Errorf("got %s, want %s", data, want)
		}
	}
	if strings.Contains(string(data), `ratio":{`) {
		t.Errorf("the JSON has a ratio without a baseline: %s", data)
	}
}

func TestWorkloadWithoutGoalHasReasonInParentheses(t *testing.T) {
	t.Parallel()
	for _, w := range Workloads() {
		if len(w.Goals) == 0 && !strings.HasPrefix(w.NoGoal, "(") {
			t.Errorf("%s: got the reason %q", w.Name, w.NoGoal)
		}
	}
}
