package store_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestStormsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, stormIsCountedExactlyAndCatchUpIsNone, stormOfAddressHasOnlyAlertsOfItsTime, recordsOfScannerMakeStorm,
		stormWithoutSeverityIsDivided)
}

func init() {
	moreCalls["NameRules"] = append(moreCalls["NameRules"], func(ctx context.Context, s *store.Store) error {
		_, err := s.NameRules(ctx)
		return err
	})
	moreCalls["RecordStorms"] = append(moreCalls["RecordStorms"], func(ctx context.Context, s *store.Store) error {
		return s.RecordStorms(ctx, dbtest.Own.ID, dbtest.After(time.Hour))
	})
	moreCalls["WorkOn"] = append(moreCalls["WorkOn"], func(ctx context.Context, s *store.Store) error {
		_, err := s.WorkOn(ctx, dbtest.Own.ID, []string{"a", "b"})
		return err
	})
	moreCalls["Storms"] = append(moreCalls["Storms"], func(ctx context.Context, s *store.Store) error {
		defer smallWindows(s)()
		_, err := s.Storms(ctx, dbtest.After(time.Hour), 1)
		return err
	})
}

func stormIsCountedExactlyAndCatchUpIsNone(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	storm, late := alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: "scan"}, alertrule.Rule{Origin: "site-c", Sensor: "ids", Title: "scan"}
	for i := range 30 {
		address, at := fmt.Sprint("192.0.2.", i+1), dbtest.After(time.Duration(i-2)*time.Second)
		old := noise(t, late, federation.High, address, at)
		old.Origin.RaisedAt = dbtest.After(-time.Hour)
		storeNoise(t, s, old, noise(t, storm, federation.Severities()[i%2], address, at))
	}
	earlier := alertrule.Rule{Sensor: "edr", Title: "worm"}
	for i := range 6 {
		storeNoise(t, s, noise(t, earlier, federation.Severities()[i%2], fmt.Sprint("192.0.2.", i+1), dbtest.T0))
	}
	for _, window := range []int{20, 100} { // the smaller one has none of the earlier alerts
		dbtest.DB(s).SearchLimits.Counted = window
		dbtest.Equal(t, "storms", must(s.Storms(t.Context(), dbtest.T0, 5))(t),
			[]alertrule.Storm{
				{Rule: storm, Shared: alertrule.Shared{Field: query.Rule, Value: "scan"}, OriginName: "Peer", Alerts: 28,
					Severity: federation.High},
				{Rule: earlier, Shared: alertrule.Shared{Field: query.Rule, Value: "worm"}, Alerts: 6, Severity: federation.High},
			})
	}
}

func stormOfAddressHasOnlyAlertsOfItsTime(t *testing.T, f dbtest.Fixture) {
	s, n := f.Migrated(t), 0
	scan := func(alerts int, at time.Duration) {
		var all []federation.Alert
		for range alerts {
			n++
			rule := alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: fmt.Sprint("probe ", n%300)}
			all = append(all, noise(t, rule, federation.High, "203.0.113.66", dbtest.After(at)))
		}
		storeNoise(t, s, all...)
		if err := s.RecordStorms(t.Context(), dbtest.Own.ID, dbtest.After(at)); err != nil {
			t.Fatal(err)
		}
	}
	scan(1, -time.Hour)
	scan(501, 0)
	scan(501, 9*time.Minute)
	scan(1, 15*time.Minute)
	scan(1, time.Hour)
	page := must(s.FoldAlerts(t.Context(), watching(t, "status:needs_work"), federation.Cursor{}, 10))(t)
	fold := page.Folds[page.Items[1].ID]
	if len(page.Items) != 3 || fold.Alerts != 1003 || fold.Shared.Term() != "ioc:=203.0.113.66" || fold.Spread.IOCs != 1 {
		t.Fatalf("the page has %d rows, and the fold %+v", len(page.Items), fold)
	}
	if ids := idsMatching(t, s, fold.Query); len(ids) != fold.Alerts || fold.Rules != 300 || fold.Rarest[0].Alerts != 3 {
		t.Errorf("%s selects %d alerts of %d rules, the rarest first: %v", fold.Query, len(ids), fold.Rules, fold.Rarest)
	}
	must(s.UpdateAlerts(t.Context(), intake.AlertChanges{
		Own: dbtest.Own.ID, IDs: idsMatching(t, s, fold.Query), Patch: federation.AlertPatch{Status: federation.Resolved}, At: dbtest.T0,
	}))(t)
	scan(1, 2*time.Hour)
	dbtest.Equal(t, "storms after the closure", len(must(stormdb.All(t.Context(), dbtest.DB(s).Reader))(t)), 0)
}

func recordsOfScannerMakeStorm(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i := range 51 {
		a := noise(t, alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: fmt.Sprint("probe ", i)}, federation.High,
			"203.0.113.66", dbtest.T0)
		a.Occurrences = 100
		storeNoise(t, s, a)
		must(0, s.RecordStorms(t.Context(), dbtest.Own.ID, dbtest.T0))(t)
		dbtest.Equal(t, "storms", len(must(s.Storms(t.Context(), dbtest.T0, alertrule.StormAlerts))(t)), i/50)
	}
}

func stormWithoutSeverityIsDivided(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var all []federation.Alert
	for i := range 527 {
		severity := federation.Low
		if i >= 520 {
			severity = federation.Critical
		}
		rule := alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: fmt.Sprint("probe ", i%100)}
		all = append(all, noise(t, rule, severity, "203.0.113.66", dbtest.T0))
	}
	storeNoise(t, s, all...)
	must(0, s.RecordStorms(t.Context(), dbtest.Own.ID, dbtest.T0))(t)
	rows := func() int {
		return len(must(s.FoldAlerts(t.Context(), watching(t, "status:needs_work"), federation.Cursor{}, 50))(t).Items)
	}
	dbtest.Equal(t, "rows", rows(), 7+1)
	must(dbtest.DB(s).Writer.ExecContext(t.Context(), "UPDATE storms SET severity = ''"))(t) // as version 0.6.0 stores it
	dbtest.Equal(t, "rows of the old storm", rows(), 1+1)
	storedID := func() (id string) {
		must(0, dbtest.DB(s).Writer.QueryRowContext(t.Context(), "SELECT id FROM storms").Scan(&id))(t)
		return id
	}
	must(dbtest.DB(s).Writer.ExecContext(t.Context(), "UPDATE storms SET id = '0123456789abcdef'"))(t)
	must(0, s.RecordStorms(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour)))(t)
	dbtest.Equal(t, "rows after the upgrade", rows(), 7+1)
	dbtest.Equal(t, "ID after the upgrade", storedID(), "0123456789abcdef")
}
