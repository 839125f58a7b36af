package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestExportOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		exportContainsEachAlertOnce,
	)
}

func exportContainsEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i := range 9 {
		a := federation.NewAlert{Title: fmt.Sprint(i), Severity: federation.Severities()[i%3], Source: "edr", RawLog: "raw"}.
			Alert(dbtest.NewID(t), dbtest.After(time.Duration(i/2)*time.Minute))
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
				dbtest.Equal(t, "raw log", a.RawLog, "")
			}
			if next.IsZero() {
				return titles
			}
			q.After = next
		}
	}
	for _, counted := range []int{2, 3, 100} { // the number of alerts that one call examines
		dbtest.DB(s).SearchLimits.Counted = counted
		for limit := 1; limit <= 10; limit++ {
			what := fmt.Sprintf("in parts of %d, %d examined: ", limit, counted)
			dbtest.Equal(t, what+"all alerts", export(federation.WorkQuery{Limit: limit}, time.Time{}), "876543210")
			dbtest.Equal(t, what+"medium alerts",
				export(federation.WorkQuery{Limit: limit, Severity: federation.Medium}, time.Time{}), "852")
			dbtest.Equal(t, what+"alerts of a period",
				export(federation.WorkQuery{Limit: limit, Since: dbtest.After(time.Minute)}, dbtest.After(3*time.Minute)), "5432")
		}
	}
}
