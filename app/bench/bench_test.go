package bench

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

// The test runs one workload that measures requests and one that does not. The script .ci/run runs all workloads.
func TestEveryRoundMeasuresProductAndBaseline(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	o := Options{
		Names: []string{"intake-1", "ingest"}, Rounds: 2, Scale: 0.001, Profiles: filepath.Join(t.TempDir(), "profiles"),
		Version: "0.0.1", Log: slog.New(slog.DiscardHandler), Progress: func(line string) { t.Log(line) },
	}
	r, err := Run(t.Context(), o)
	skipWithoutPostgres(t, err)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Results) != 2 || r.Results[0].Name != "ingest" || r.Results[1].Name != "intake-1" {
		t.Fatalf("got %+v", r.Results)
	}
	for _, w := range Workloads() {
		for _, g := range w.Goals {
			if g.Measured != nil || g.Reached != nil {
				t.Errorf("%s: the run has changed the goal to %+v", w.Name, g)
			}
		}
	}
	for _, x := range r.Results {
		if len(x.Goals) != 1 || x.Goals[0].Measured == nil || *x.Goals[0].Measured != x.Own.Median {
			t.Errorf("%s: got the goals %+v, want the median %g", x.Name, x.Goals, x.Own.Median)
		}
		for _, s := range []Series{x.Own, x.Baseline} {
			if len(s.Samples) != 2 || s.Min <= 0 || s.Median < s.Min || s.Max < s.Median {
				t.Errorf("%s: got %+v", x.Name, s)
			}
		}
		if x.Ratio.Min <= 0 || x.Ratio.Max < x.Ratio.Min {
			t.Errorf("%s: got the ratio %+v", x.Name, x.Ratio)
		}
		for _, kind := range []string{".cpu", ".alloc"} {
			if f, err := os.Stat(filepath.Join(o.Profiles, x.Name+kind)); err != nil || f.Size() == 0 {
				t.Errorf("%s: the profile %s is empty or absent: %v", x.Name, kind, err)
			}
		}
	}
	x := r.Results[1]
	if x.Own.P99 <= 0 || x.Baseline.P99 <= 0 || x.P99Ratio.Min <= 0 || x.P99Ratio.Max < x.P99Ratio.Median {
		t.Errorf("%s: got the 99th percentiles %g and %g with the ratio %+v", x.Name, x.Own.P99, x.Baseline.P99, x.P99Ratio)
	}
}

func TestInterruptedRunReturnsResultsOfFinishedRounds(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	interruptAt := func(progress string) (context.Context, Options) {
		ctx, cancel := context.WithCancel(t.Context())
		return ctx, Options{
			Names: []string{"ingest", "intake-1"}, Rounds: 2, Scale: 0.01, Version: "0.0.1", Log: slog.New(slog.DiscardHandler),
			Progress: func(line string) {
				t.Log(line)
				if strings.HasPrefix(line, progress) {
					cancel()
				}
			},
		}
	}
	ctx, o := interruptAt("intake-1: round 1 of 2")
	r, err := Run(ctx, o)
	skipWithoutPostgres(t, err)
	if !errors.Is(err, context.Canceled) || r.Interrupted != "in intake-1 after 1 of 2 rounds" {
		t.Errorf("got the interruption %q, error %v", r.Interrupted, err)
	}
	if len(r.Results) != 2 || len(r.Results[0].Own.Samples) != 2 || len(r.Results[1].Own.Samples) != 1 ||
		len(r.Results[1].Baseline.Samples) != 1 || r.Results[1].Ratio.Median <= 0 {
		t.Errorf("got %+v", r.Results)
	}

	ctx, o = interruptAt("intake-1: preparing")
	o.Rounds = 1
	g, err := RunGrowth(ctx, o)
	if !errors.Is(err, context.Canceled) || g.Interrupted != "in intake-1 at scale 0.001" {
		t.Errorf("growth: got the interruption %q, error %v", g.Interrupted, err)
	}
	if len(g.Grown) != 1 || len(g.Grown[0].Points) != 1 || g.Grown[0].Cost != nil {
		t.Errorf("growth: got %+v", g.Grown)
	}
}

func TestWorkloadsRunWithSQLite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	b := newTestbed(t, Options{
		Names: []string{"ingest", "publish", "endtoend", "ingest-hub"}, Rounds: 2, Scale: 0.01,
		SQLite: true, SyncAlways: true,
		Version: "0.0.1", Log: slog.New(slog.DiscardHandler), Progress: func(line string) { t.Log(line) },
	})
	p, err := b.startPair(t.Context(), pairOptions{})
	skipWithoutPostgres(t, err)
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Sites[0].Settings.DatabaseURL; !strings.HasPrefix(got, "sqlite:") {
		t.Fatalf("the site has the database %s, want SQLite", got)
	}
	for _, w := range b.selected() {
		if r, err := b.measure(t.Context(), w); err != nil || r.Own.Min <= 0 {
			t.Errorf("%s: got %+v with the error %v", w.Name, r.Own, err)
		}
	}
	var signed int
	err = p.db[primary].QueryRow(t.Context(), "SELECT count(*) FROM signed_alerts").Scan(&signed)
	if want := b.scaled(waitingAlerts); err != nil || signed < want { // endtoend adds some
		t.Errorf("ingest-hub has left %d signed messages with the error %v, want at least %d", signed, err, want)
	}
}
