package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWorkOnEveryDatabase(t *testing.T) { dbtest.Run(t, allCountersAgreeOnAlertsThatNeedWork) }

func allCountersAgreeOnAlertsThatNeedWork(t *testing.T, f dbtest.Fixture) {
	q, ctx := queue{f.Migrated(t), t, map[string]string{}}, t.Context()
	for i, title := range []string{"a open", "b closed", "c retracted", "d noted", "e owned", "f triaged", "g reopened",
		"h noted by a function", "i noted at a third site", "j in a case"} {
		a := dbtest.Received(t, dbtest.NewID(t))
		a.Title, a.CreatedAt, q.ids[title[:1]] = title, dbtest.After(time.Duration(i)*time.Second), a.ID
		if title == "c retracted" {
			dbtest.Must(q.ReceiveAlerts(ctx, []federation.Alert{a}, nil))(t)
			a.Version++
			a.Retraction = &federation.Retraction{Reason: "a test", At: dbtest.T0}
		} else if title != "a open" {
			a.Origin.Status = federation.FalsePositive
		}
		dbtest.Must(q.ReceiveAlerts(ctx, []federation.Alert{a}, nil))(t)
	}
	set := func(letter string, status federation.AlertStatus) {
		dbtest.Must(q.UpdateAlert(ctx, dbtest.Own.ID, q.ids[letter], federation.AlertPatch{Status: status}, dbtest.T0,
			func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil }))(t)
	}
	inCase := dbtest.Must(federation.NewCaseAlert(dbtest.Own.ID, dbtest.Must(q.Alert(ctx, q.ids["j"]))(t)))(t)
	dbtest.OpenCase(t, q.Store, dbtest.OpenedAs("Beacons", federation.High),
		logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: inCase})
	set("f", federation.Triaged)
	set("g", federation.Resolved)
	set("g", federation.New)
	q.write("d", federation.EntryNote, federation.NoteBody{Text: "seen here too"})
	q.write("e", federation.EntryOwner, federation.OwnerBody{Owner: "Ana"})
	note := func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "x"}}, nil
	}
	byFunction := access.WithChangeRecord(ctx,
		access.NewChangeRecord(access.Entry{ID: dbtest.NewID(t), At: dbtest.T0, Kind: access.KindFunction, Name: "function:geo"}))
	dbtest.Must(q.AppendEntry(byFunction, dbtest.Own.ID, q.ids["h"], dbtest.T0, note))(t)
	dbtest.Must(q.AppendEntry(ctx, "site-c", q.ids["i"], dbtest.T0, note))(t)

	for _, limit := range []int{1, 1000} {
		q.limit(limit)
		for text, want := range map[string]string{
			"status:needs_work": "adefgj", "status:settled": "bchi", "status:open": "abcdefghij", "-status:needs_work": "bchi",
			"status:needs_work noted": "d", "status:needs_work origin:local": "", "status:needs_work,settled": "abcdefghij",
		} {
			for _, uncounted := range []bool{false, true} {
				r := querydb.PageRequest{Sort: federation.OldestFirst, Limit: 2, Uncounted: uncounted}
				dbtest.Equal(t, text, q.pages(text, r, len(want)), want)
			}
			groups := dbtest.Must(q.GroupAlerts(ctx, q.selection(text), query.Origin, 0))(t)
			dbtest.Equal(t, text+" in groups", groups.Total, len(want))
		}
	}
	dbtest.Equal(t, "counter of the queue", dbtest.Must(q.ListsOf(q.selection("")).CountWork(ctx))(t).Items[0].Open, 6)
	dbtest.Equal(t, "counter of settled alerts", dbtest.Must(q.ListsOf(q.selection("")).CountWork(ctx))(t).Settled, 4)
	dbtest.Equal(t, "wall", dbtest.Must(q.OpenAlerts(ctx, dbtest.Own.ID))(t).Items[0].Critical, 6)
	period := federation.ReportPeriod{From: dbtest.T0, To: dbtest.After(time.Hour)}
	dbtest.Equal(t, "report", len(dbtest.Must(q.ShiftReport(ctx, dbtest.Own.ID, period))(t).OpenAlerts), 6)
}
