package store

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, exportContainsEachAlertOnce)
	export := func(q federation.WorkQuery) func(context.Context, *Store) error {
		return func(ctx context.Context, s *Store) error {
			q.Limit = 100
			_, _, err := s.ExportAlerts(ctx, q, after(time.Hour))
			return err
		}
	}
	moreCalls["ExportAlerts"] = []func(context.Context, *Store) error{
		export(federation.WorkQuery{}), export(federation.WorkQuery{State: federation.WorkOpen}),
		export(federation.WorkQuery{Severity: federation.High, Origin: federation.OriginPeers}),
	}
}

func exportContainsEachAlertOnce(t *testing.T, f fixture) {
	s := f.migrated(t)
	for i := range 9 {
		a := federation.NewAlert{Title: fmt.Sprint(i), Severity: federation.Severities()[i%3], Source: "edr", RawLog: "raw"}.
			Alert(newID(t), after(time.Duration(i/2)*time.Minute))
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	export := func(q federation.WorkQuery, until time.Time) (titles string) {
		t.Helper()
		for {
			alerts, next, err := s.ExportAlerts(t.Context(), q, until)
			if err != nil {
				t.Fatal(err)
			}
			for _, a := range alerts {
				titles += a.Title
				equal(t, "raw log", a.RawLog, "")
			}
			if next.IsZero() {
				return titles
			}
			q.After = next
		}
	}
	for _, counted := range []int{2, 3, 100} { // the number of alerts that one call examines
		s.db.searchLimits.counted = counted
		for limit := 1; limit <= 10; limit++ {
			what := fmt.Sprintf("in parts of %d, %d examined: ", limit, counted)
			equal(t, what+"all alerts", export(federation.WorkQuery{Limit: limit}, time.Time{}), "876543210")
			equal(t, what+"medium alerts", export(federation.WorkQuery{Limit: limit, Severity: federation.Medium}, time.Time{}), "852")
			equal(t, what+"alerts of a period", export(federation.WorkQuery{Limit: limit, Since: after(time.Minute)}, after(3*time.Minute)), "5432")
		}
	}
}
