//go:build !windows

package bench

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/bench"
)

func TestOverviewShowsEachDatabaseMissedGoalsAndMissingBaselines(t *testing.T) {
	t.Parallel()
	p := part{"detect", 1, 1, both, []figure{{"own", value}, {"other", baseline}, {"disk", more("size (GB)")}}}
	report := func(seconds float64, notRun string) bench.Report {
		series := bench.Series{
			Spread: bench.SpreadOf([]float64{seconds}), Samples: []bench.Sample{{More: map[string]float64{"size (GB)": 4}}},
		}
		return bench.Report{Results: []bench.Result{{
			Unit: "s", Own: series, Baseline: bench.Series{Spread: bench.SpreadOf([]float64{9})}, NotRun: notRun,
			Goals: []bench.Goal{{What: "value", At: "most", Bound: 5, Reached: new(seconds <= 5)}},
		}}}
	}
	v, out := overview{Scale: 1}, new(strings.Builder)
	err := errors.Join(v.add(p, sqlite, report(2, "")), v.add(p, postgres, report(6, "install Go")))
	if err := errors.Join(err, writeOverview(out, v)); err != nil {
		t.Fatal(err)
	}
	want := "own 2.00 s 6.00 s detect other 9.00 s not run detect disk 4 GB 4 GB detect " +
		"detect: baseline NOT RUN: install Go detect with PostgreSQL: goal ≤ 5 s: NOT reached Measured"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
	p.figures = []figure{{"renamed", more("other key")}}
	if err := v.add(p, sqlite, report(2, "")); err == nil {
		t.Error("a figure that was not measured is no error")
	}
}

func TestInterruptedOverviewNamesItsPart(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	v, err := measureOverview(ctx, overviewParts, bench.Options{
		Rounds: 1, Scale: 0.01, Log: slog.New(slog.DiscardHandler), Progress: func(string) { cancel() },
	})
	if !errors.Is(err, context.Canceled) || v.Stopped != "in endtoend with SQLite" || len(v.Rows) != 0 {
		t.Errorf("got %+v with the error %v", v, err)
	}
}

func TestManualHasRowsOfOverview(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../../docs/design/performance.md")
	if err != nil {
		t.Fatal(err)
	}
	type row struct {
		measurement, workload  string
		hasSQLite, hasPostgres bool
	}
	var got, want []row
	_, rest, _ := strings.Cut(string(page), "| Workload |\n|---|---|---|---|\n")
	table, _, _ := strings.Cut(rest, "\n\n")
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		if len(cells) != 6 {
			t.Fatalf("the row %q does not have four cells", line)
		}
		got = append(got, row{strings.TrimSpace(cells[1]), strings.Trim(cells[4], " `"), cells[2] != " ", cells[3] != " "})
	}
	for _, p := range overviewParts {
		for _, f := range p.figures {
			want = append(want,
				row{f.name, p.workload, slices.Contains(p.databases, sqlite), slices.Contains(p.databases, postgres)})
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("performance.md has the rows\n%v\nbut bench overview prints\n%v", got, want)
	}
}
