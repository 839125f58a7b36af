package store

import (
	"context"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, reportSummarisesShift)
	moreCalls["BriefAlerts"] = []func(context.Context, *Store) error{func(ctx context.Context, s *Store) error {
		_, err := s.BriefAlerts(ctx, []string{"a", "b"}, []federation.Severity{federation.High})
		return err
	}}
	moreCalls["ShiftReport"] = []func(context.Context, *Store) error{func(ctx context.Context, s *Store) error {
		limits := s.db.searchLimits
		defer func() { s.db.searchLimits = limits }()
		s.db.searchLimits.counted = big / 200 // a report considers a small part of the table, as in a large one
		_, err := s.ShiftReport(ctx, own.ID, federation.ReportPeriod{From: after(9900 * time.Second), To: after(9950 * time.Second)})
		return err
	}}
}

func reportSummarisesShift(t *testing.T, f fixture) {
	s := f.migrated(t)
	minute := func(n int) time.Time { return after(time.Duration(n) * time.Minute) }
	for id, at := range map[string]int{"before": -30, "owned": 10, "closed": 20, "later": 30, "after": 70} {
		a := federation.NewAlert{Title: id, Severity: federation.Critical, Source: "edr"}.Alert(id, minute(at))
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{received(t, "1")}, nil))(t)
	owner := func([]federation.Entry) (NewEntry, error) {
		return NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "ada"}}, nil
	}
	must(s.AppendEntry(t.Context(), own.ID, "owned", minute(14), owner))(t)
	must(s.AppendEntry(t.Context(), own.ID, "later", minute(65), owner))(t)
	resolve := func(id string, at int, reason string) {
		t.Helper()
		must(s.UpdateAlert(t.Context(), own.ID, id, federation.AlertPatch{Status: federation.Resolved, Reason: reason}, minute(at), nil))(t)
	}
	resolve("before", 30, "patched")
	resolve("closed", 50, "")
	resolve("later", 70, "too late for the shift")
	record(t, s, gossipOf("site-b", t0), t0)
	must(s.DowngradeSilent(t.Context(), own.ID, minute(40), ages))(t)

	r := must(s.ShiftReport(t.Context(), own.ID, federation.ReportPeriod{From: t0, To: minute(60)}))(t)
	equal(t, "received", r.Received, 4)
	equal(t, "by severity", r.BySeverity[0], federation.ReportCount{Name: "critical", Alerts: 4})
	equal(t, "by source", r.BySource, []federation.ReportCount{{Name: "edr", Alerts: 4}})
	equal(t, "by site", r.BySite, []federation.ReportCount{{Name: "site-a", Alerts: 3}, {Name: "site-b", Alerts: 1}})
	four, forty := 4*60.0, 45*60.0
	equal(t, "time until an owner", r.ToOwner, federation.ReportMedian{Alerts: 1, Seconds: &four})
	equal(t, "time until closed", r.ToClose, federation.ReportMedian{Alerts: 2, Seconds: &forty}) // 60 and 30 minutes
	equal(t, "closed", r.Closed, []federation.ReportCount{{Name: "resolved", Alerts: 2}})
	equal(t, "reasons", []string{r.ClosedAlerts[0].ID, r.ClosedAlerts[0].Reason, r.ClosedAlerts[1].ID, r.ClosedAlerts[1].Reason}, []string{"before", "patched", "closed", ""})
	equal(t, "open", r.Open[0].Alerts, 3)
	var open []string
	for _, a := range r.OpenAlerts {
		open = append(open, a.Title)
	}
	equal(t, "open alerts", open, []string{"later", "owned", "beacon 1"})
	if len(r.LinkFailures) != 1 || r.LinkFailures[0].Status != federation.Down || r.LinkFailures[0].From == nil || r.LinkFailures[0].To != nil {
		t.Errorf("the link failures are %+v", r.LinkFailures)
	}
}
