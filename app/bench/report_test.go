package bench

import "testing"

func TestSpreadHasMedianMinimumAndMaximum(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		values []float64
		want   Spread
	}{
		{[]float64{3}, Spread{Median: 3, Min: 3, Max: 3}},
		{[]float64{9, 1, 2}, Spread{Median: 2, Min: 1, Max: 9}},
		{[]float64{4, 1, 2, 9}, Spread{Median: 3, Min: 1, Max: 9}},
	} {
		if got := SpreadOf(c.values); got != c.want {
			t.Errorf("%v: got %+v, want %+v", c.values, got, c.want)
		}
	}
}

func TestFormatSpreadAddsUnitAndRange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		spread Spread
		unit   string
		want   string
	}{
		{Spread{Median: 18_900, Min: 9_800, Max: 19_400}, alerts, "18.9 k/s (9.8–19.4)"},
		{Spread{Median: 715.1, Min: 715, Max: 715.2}, requests, "715 /s"},
		{Spread{Median: 0.279, Min: 0.26, Max: 0.29}, NoUnit, "0.28 (0.26–0.29)"},
		{Spread{Median: 10.84, Min: 10, Max: 11}, core, "10.8 % (10.0–11.0)"},
		{Spread{}, alarms, "0"},
	} {
		if got := FormatSpread(c.spread, c.unit); got != c.want {
			t.Errorf("%+v in %s: got %q, want %q", c.spread, c.unit, got, c.want)
		}
	}
}
