package store_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRecordbatchOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		lateRecordExtendsTimesOfAsset,
	)
}

func lateRecordExtendsTimesOfAsset(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	var a federation.Alert
	for _, hours := range []time.Duration{-3, -1, -6} {
		n := dbtest.Scan("beacon", "ws-1")
		n.ObservedAt = new(dbtest.After(hours * time.Hour))
		a = s.Report(n)
	}
	dbtest.Equal(t, "assets", dbtest.Must(s.AlertAssets(t.Context(), a.ID, federation.Page{}))(t).Items,
		[]federation.AffectedAsset{
			{Asset: "ws-1", FirstSeenAt: dbtest.After(-6 * time.Hour), LastSeenAt: dbtest.After(-time.Hour)},
		})
}

func TestStoredRecordsDoNotDependOnSizeOfBatches(t *testing.T) {
	s := dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)
	ctx := t.Context()
	type result struct {
		Outcomes    []federation.Outcome
		Alerts      []federation.Alert
		Assets      [][]federation.AffectedAsset
		Occurrences [][]federation.Occurrence
	}
	store := func(all []federation.NewAlert, size int) (r result) {
		dbtest.EmptyTables(t, s, "alerts", "alert_marks", "alert_assets", "occurrences", "findings")
		records := make([]intake.NewRecord, len(all))
		for i, n := range all {
			records[i].Record = dbtest.Must(n.Record(fmt.Sprintf("id-%02d", i), dbtest.After(time.Duration(i)*time.Second)))(t)
		}
		for batch := range slices.Chunk(records, size) {
			for _, stored := range dbtest.Must(s.RaiseAlerts(ctx, "", dbtest.EveryGate, batch))(t).Records {
				r.Outcomes = append(r.Outcomes, stored.Outcome)
			}
		}
		r.Alerts = dbtest.Must(s.ListAlerts(ctx, federation.AlertFilter{}))(t).Items
		for _, a := range r.Alerts {
			r.Assets = append(r.Assets, dbtest.Must(s.AlertAssets(ctx, a.ID, federation.Page{}))(t).Items)
			r.Occurrences = append(r.Occurrences, dbtest.Must(s.Occurrences(ctx, a.ID))(t).Items)
		}
		return r
	}
	records := rapid.Custom(func(rt *rapid.T) federation.NewAlert {
		n := dbtest.Hostile(rapid.SampledFrom([]string{"", "a", "b"}).Draw(rt, "finding"),
			rapid.SampledFrom([]string{"ws-1", "WS-1", "ws-2"}).Draw(rt, "host"),
			rapid.SampledFrom([]federation.Severity{federation.Low, federation.High}).Draw(rt, "severity"))
		n.Source, n.Closed = "sensor", rapid.IntRange(0, 5).Draw(rt, "closed") == 5
		if minutes := rapid.IntRange(0, 9).Draw(rt, "observed"); minutes < 9 {
			n.ObservedAt = new(dbtest.After(-time.Duration(minutes) * time.Minute))
		}
		return n
	})
	// A batch creates at most one version of an alert, so the fields about versions may differ.
	versions := cmp.Options{
		cmpopts.IgnoreFields(federation.Alert{}, "Version", "ShareAt", "SharedSeverity"),
		cmpopts.IgnoreFields(federation.Tracking{}, "SharedOccurrences", "SharedAt"), cmpopts.EquateEmpty(),
	}
	rapid.Check(t, func(rt *rapid.T) {
		all := rapid.SliceOfN(records, 3, 6).Draw(rt, "records")
		size := rapid.IntRange(1, len(all)-1).Draw(rt, "size")
		if diff := cmp.Diff(store(all, len(all)), store(all, size), versions); diff != "" {
			rt.Fatalf("-one batch +batches of %d:\n%s", size, diff)
		}
	})
}
