package bench

import (
	"math"
	"strings"
	"testing"
)

func TestExponentsMatchGrowthOfCostCPUAndMemory(t *testing.T) {
	t.Parallel()
	const unknown = -1
	for _, c := range []struct {
		name              string
		grown             Grown
		cost, cpu, memory float64
	}{
		{"rate halves at ten times the size", Grown{Unit: alerts, Points: []Point{
			{Scale: 0.1, Value: 4000, CPU: 50, Memory: 10}, {Scale: 1, Value: 2000, CPU: 50, Memory: 100},
			{Scale: 10, Value: 1000, CPU: 50, Memory: 1000},
		}}, math.Log10(2), 0, 1},
		{"value grows with the square of the size", Grown{Unit: core, Points: []Point{
			{Scale: 0.1, Value: 1}, {Scale: 1, Value: 100}, {Scale: 10, Value: 10_000},
		}}, 2, unknown, unknown},
	} {
		c.grown.computeExponents()
		for _, e := range []struct {
			name string
			got  *float64
			want float64
		}{{"cost", c.grown.Cost, c.cost}, {"cpu", c.grown.CPU, c.cpu}, {"memory", c.grown.Memory, c.memory}} {
			if (e.got == nil) != (e.want == unknown) || e.got != nil && math.Abs(*e.got-e.want) > 1e-9 {
				t.Errorf("%s: got the exponent %v of %s, want %g", c.name, e.got, e.name, e.want)
			}
		}
	}
}

func TestGrowthRunRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	named := func(names ...string) Options { return Options{Names: names, Scale: 1, Rounds: 1} }
	for want, o := range map[string]Options{
		`invalid scale "0.005": use a number from 0.01 to 10`: {Scale: 0.005, Rounds: 1},
		`invalid scale "20": use a number from 0.01 to 10`:    {Scale: 20, Rounds: 1},

		`invalid name "idle": use a workload whose size can grow: ingest, `:          named("idle"),
		`invalid name "detect, start": use a workload whose size can grow: ingest, `: named("detect", "intake", "start"),

		`relay-200, syslog, gossip, or for several at once: intake, query, queue, function, pull, regions, relay`: named("detect"),
	} {
		if _, err := RunGrowth(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
