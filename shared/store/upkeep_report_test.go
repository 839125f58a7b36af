package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
	"github.com/auroramesh/auroramesh/shared/store/internal/dbtest"
)

func TestReportOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		reportSummarisesShift,
	)
}

func reportSummarisesShift(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	minute := func(n int) time.Time { return dbtest.After(time.Duration(n) * time.Minute) }
	for id, at := range map[string]int{"before": -30, "owned": 10, "closed": 20, "later": 30, "after": 70} {
		a := federation.NewAlert{Title: id, Severity: federation.Critical, Source: "edr"}.Alert(id, minute(at))
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{dbtest.Received(t, "1")}, nil))(t)
	owner := func([]federation.Entry) (store.NewEntry, error) {
		return store.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "ada"}}, nil
	}
	dbtest.Must(s.AppendEntry(t.Context(), dbtest.Own.ID, "owned", minute(14), owner))(t)
	dbtest.Must(s.AppendEntry(t.Context(), dbtest.Own.ID, "later", minute(65), owner))(t)
	resolve := func(id string, at int, reason string) {
		t.Helper()
		dbtest.Must(s.UpdateAlert(t.Context(), dbtest.Own.ID, id,
			federation.AlertPatch{Status: federation.Resolved, Reason: reason}, minute(at), nil))(t)
	}
	resolve("before", 30, "patched")
	resolve("closed", 50, "")
	resolve("later", 70, "too late for the shift")
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, minute(40), dbtest.Ages))(t)
	dbtest.OpenCase(t, s, dbtest.OpenedAs("still open", federation.Low))
	dbtest.OpenCase(t, s, dbtest.OpenedAs("done", federation.High), dbtest.ClosedCase(true))
	next := dbtest.Must(s.ShiftReport(t.Context(), dbtest.Own.ID,
		federation.ReportPeriod{From: minute(60), To: minute(120)}))(t)
	dbtest.Equal(t, "cases of the next shift", next.CaseFigures(), federation.CaseFigures{Open: 1})

	r := dbtest.Must(s.ShiftReport(t.Context(), dbtest.Own.ID,
		federation.ReportPeriod{From: dbtest.T0, To: minute(60)}))(t)
	dbtest.Equal(t, "cases", r.CaseFigures(), federation.CaseFigures{Opened: 2, Closed: 1, Open: 1})
	dbtest.Equal(t, "received", r.Received, 4)
	dbtest.Equal(t, "by severity", r.BySeverity[0], federation.ReportCount{Name: "critical", Alerts: 4})
	dbtest.Equal(t, "by source", r.BySource, []federation.ReportCount{{Name: "edr", Alerts: 4}})
	dbtest.Equal(t, "by site", r.BySite, []federation.ReportCount{
		{Name: "site-a", Alerts: 3}, {Name: "site-b", Alerts: 1},
	})
	four, forty := 4*60.0, 45*60.0
	dbtest.Equal(t, "time until an owner", r.ToOwner, federation.ReportMedian{Alerts: 1, Seconds: &four})
	// 60 and 30 minutes
	dbtest.Equal(t, "time until closed", r.ToClose, federation.ReportMedian{Alerts: 2, Seconds: &forty})
	dbtest.Equal(t, "closed", r.Closed, []federation.ReportCount{{Name: "resolved", Alerts: 2}})
	dbtest.Equal(t, "reasons", []string{r.ClosedAlerts[0].ID, r.ClosedAlerts[0].Reason, r.ClosedAlerts[1].ID,
		r.ClosedAlerts[1].Reason}, []string{"before", "patched", "closed", ""})
	dbtest.Equal(t, "open", r.Open[0].Alerts, 3)
	var open []string
	for _, a := range r.OpenAlerts {
		open = append(open, a.Title)
	}
	dbtest.Equal(t, "open alerts", open, []string{"later", "owned", "beacon 1"})
	if len(r.LinkFailures) != 1 || r.LinkFailures[0].Status != federation.Down || r.LinkFailures[0].From == nil ||
		r.LinkFailures[0].To != nil {
		t.Errorf("the link failures are %+v", r.LinkFailures)
	}
}
