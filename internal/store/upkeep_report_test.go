package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReportOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		reportSummarisesShift,
		reportFoldsStormAndAddsUp,
		reportKeepsEndedIncidents,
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
	owner := func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "ada"}}, nil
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

func reportOfHour(t *testing.T, s *store.Store, hour time.Duration) federation.ShiftReport {
	t.Helper()
	return must(s.ShiftReport(t.Context(), dbtest.Own.ID,
		federation.ReportPeriod{From: dbtest.After(hour * time.Hour), To: dbtest.After((hour + 1) * time.Hour)}))(t)
}

func reportFoldsStormAndAddsUp(t *testing.T, f dbtest.Fixture) {
	s, ctx, now := f.Migrated(t), t.Context(), dbtest.T0
	raise := func(origin federation.SiteID, title string, n int) (all []federation.Alert) {
		for i := range n {
			now = now.Add(time.Second)
			a := noise(t, alertrule.Rule{Origin: origin, Sensor: "ids", Title: title}, federation.High, fmt.Sprint("192.0.2.", i+1), now)
			if origin != "" {
				a.Origin.Status = federation.Resolved
			}
			all = append(all, a)
		}
		storeNoise(t, s, all...)
		return all
	}
	resolve := func(reason string, at time.Time, all ...federation.Alert) {
		for _, a := range all {
			must(s.UpdateAlert(ctx, dbtest.Own.ID, a.ID, federation.AlertPatch{Status: federation.Resolved, Reason: reason}, at, nil))(t)
		}
	}
	must(s.AddMuteRule(ctx, dbtest.NewID(t), federation.NewMuteRule{Title: "muted", Reason: "a test", Until: dbtest.After(90 * time.Minute)}, now))(t)
	raise("", "beacon", 2)
	raise("site-b", "settled", 8)
	storm, muted := raise("", "storm", 130), raise("", "muted", 3)
	resolve("noise", now, storm[:7]...)
	resolve("an attack", now, storm[7])
	resolve("known", now, muted[0])
	resolve("in the next shift", dbtest.After(time.Hour), muted[1])
	for _, a := range storm[8:14] {
		must(s.AppendEntry(ctx, dbtest.Own.ID, a.ID, now, func([]federation.Entry) (logdb.NewEntry, error) {
			body := federation.OwnerBody{Owner: "analyst", Replaces: []string{dbtest.NewID(t)}}
			return logdb.NewEntry{Kind: federation.EntryOwner, Body: body}, nil
		}))(t)
	}
	texts := func(rows []federation.ReportRow) (all []string) {
		for _, row := range rows {
			all = append(all, fmt.Sprintf("%d %s/%s", row.Alerts, row.Alert.Title, row.Alert.Reason))
		}
		return all
	}
	r := reportOfHour(t, s, 0)
	dbtest.Equal(t, "open", texts(r.OpenRows), []string{"116 storm/", "6 storm/", "1 beacon/", "1 beacon/"})
	dbtest.Equal(t, "start of the row", r.OpenRows[0].FirstAt, storm[14].CreatedAt)
	dbtest.Equal(t, "closed", texts(r.ClosedRows), []string{"7 storm/noise", "1 muted/known", "1 storm/an attack"})
	dbtest.Equal(t, "settled", texts(r.SettledRows), []string{"8 settled/"})
	dbtest.Equal(t, "outcome", r.Outcomes[1], federation.ReportOutcome{Severity: federation.High, Open: 124, Closed: 9, Settled: 8, Muted: 2})
	dbtest.Equal(t, "received, open, closed, muted, single alerts",
		[]int{r.Received, r.Open[1].Alerts, r.Closed[0].Alerts, r.Muted[1].Alerts, len(r.OpenAlerts)}, []int{143, 124, 9, 3, 100})
	for hour, want := range map[time.Duration]int{-1: 0, 0: 1, 1: 1, 2: 0} {
		dbtest.Equal(t, fmt.Sprintf("mute rules of hour %d", hour), len(reportOfHour(t, s, hour).MuteRules), want)
	}
}

func reportKeepsEndedIncidents(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	record := func(at time.Duration, titles ...string) {
		var all []federation.SiteProblem
		for _, title := range titles {
			all = append(all, federation.SiteProblem{Site: dbtest.Own.ID, Kind: "source", Title: title})
		}
		if err := s.RecordProblems(t.Context(), all, dbtest.After(at)); err != nil {
			t.Fatal(err)
		}
	}
	incidents := func(hour time.Duration) (all []string) {
		for _, i := range reportOfHour(t, s, hour).Incidents {
			if i.To != nil {
				i.Title += " for " + i.To.Sub(i.From).String()
			}
			all = append(all, i.Title)
		}
		return all
	}
	record(time.Minute, "silent")
	record(2*time.Minute, "silent", "storm", "storm")
	record(5*time.Minute, "storm")
	record(61*time.Minute, "silent")
	dbtest.Equal(t, "first hour", incidents(0), []string{"silent for 4m0s", "storm"})
	dbtest.Equal(t, "second hour", incidents(1), []string{"storm for 59m0s", "silent"})
	must(s.DeleteHistory(t.Context(), dbtest.After(2*time.Hour), 10))(t)
	dbtest.Equal(t, "after retention", incidents(1), []string{"silent"})
	for i := range 210 {
		record(2*time.Hour+time.Duration(i)*time.Second, "silent", fmt.Sprint("flapping ", i%2))
	}
	dbtest.Equal(t, "first of many", incidents(2)[0], "silent")
	dbtest.Equal(t, "omitted", reportOfHour(t, s, 2).UnlistedIncidents, 11)
}
