package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCaseOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		casesAreListedInOrder,
		casesAreSelectedByPerson,
		casesAreFoundByTextsAndValues,
		originObeysOnlyPermittedRequests,
		entriesOfCaseComeInPages,
		oldClosedCasesAreDeleted,
	)
}

func casesAreListedInOrder(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	alert := dbtest.AlertOf(t, "Beacon", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), alert, nil); err != nil {
		t.Fatal(err)
	}
	low := dbtest.OpenCase(t, s, dbtest.OpenedAs("Ärger 100%", federation.Low), dbtest.Invited("site-b"), logdb.NewEntry{
		Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(dbtest.Own.ID, alert))(t),
	})
	closed := dbtest.OpenCase(t, s, dbtest.OpenedAs("Beacon", federation.Critical), dbtest.ClosedCase(true))
	offered := dbtest.OpenCase(t, s, dbtest.OpenedAs("Beacon", federation.High),
		logdb.NewEntry{Kind: federation.EntryOffered, Body: federation.OfferBody{
			To: "site-c", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d",
		}})
	for name, c := range map[string]struct {
		filter casedb.CaseFilter
		want   []string
	}{
		"all":              {casedb.CaseFilter{}, []string{offered, low, closed}},
		"second page":      {casedb.CaseFilter{Page: federation.Page{Skip: 1, Limit: 1}}, []string{low}},
		"open":             {casedb.CaseFilter{Closed: new(false)}, []string{offered, low}},
		"text":             {casedb.CaseFilter{Text: "äRGER 100%"}, []string{low}},
		"escaped text":     {casedb.CaseFilter{Text: "B%n"}, nil},
		"offered":          {casedb.CaseFilter{OfferedTo: "site-c"}, []string{offered}},
		"participant":      {casedb.CaseFilter{Site: "site-b"}, []string{low}},
		"part of the site": {casedb.CaseFilter{Site: "site"}, nil},
		"owner":            {casedb.CaseFilter{Owner: "site-b"}, nil},
		"severity":         {casedb.CaseFilter{Severity: federation.Critical}, []string{closed}},
		"alert":            {casedb.CaseFilter{Alert: federation.AboutOf(dbtest.Own.ID, alert)}, []string{low}},
	} {
		var got []string
		list := dbtest.Must(s.Cases(t.Context(), c.filter))(t)
		for _, found := range list.Items {
			got = append(got, found.ID)
		}
		dbtest.Equal(t, name, got, c.want)
		if c.filter.Limit == 0 {
			dbtest.Equal(t, name+": total", list.Total, len(c.want))
		}
	}
	complete := dbtest.Must(s.Case(t.Context(), low))(t)
	if complete.Alerts[0].Copy == nil || complete.Alerts[0].Copy.Title != "Beacon" {
		t.Errorf("the case lacks the copy of its alert: %+v", complete.Alerts)
	}
}

func casesAreSelectedByPerson(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	const ana = `Ana <"O'Neil?">`
	task := func(person string, done bool) logdb.NewEntry {
		return logdb.NewEntry{Kind: federation.EntryTask,
			Body: federation.TaskBody{Task: dbtest.NewID(t), Text: ana + `\u0000`, Person: person, Done: done}}
	}
	assigned := dbtest.OpenCase(t, s, dbtest.OpenedAs("assigned", federation.High), logdb.NewEntry{
		Kind: federation.EntryChanged, Body: federation.ChangedBody{Severity: new(federation.High), Assignee: new(ana)},
	})
	open := dbtest.OpenCase(t, s, dbtest.OpenedAs("open task", federation.Low), task("Jon", true), task(ana, false))
	dbtest.OpenCase(t, s, dbtest.OpenedAs("finished task", federation.Low), task(ana, true), task(ana+"a", false))
	dbtest.OpenCase(t, s, dbtest.OpenedAs(ana, federation.Low))
	var got []string
	for _, c := range dbtest.Must(s.Cases(t.Context(), casedb.CaseFilter{Person: strings.ToUpper(ana)}))(t).Items {
		got = append(got, c.ID)
	}
	dbtest.Equal(t, "cases", got, []string{assigned, open})
}

func entriesOfCaseComeInPages(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	id := dbtest.OpenCase(t, s, dbtest.OpenedAs("Beacon", federation.High), dbtest.NoteOnCase("1"), dbtest.NoteOnCase("2"))
	first, more, err := s.CaseEntries(t.Context(), id, "", 2)
	if err != nil || len(first) != 2 || !more || first[0].Kind != federation.EntryOpened ||
		string(first[1].Body) != `{"text":"1"}` {
		t.Fatalf("the first page is %+v, more: %t, %v", first, more, err)
	}
	next, more, err := s.CaseEntries(t.Context(), id, first[1].ID, 2)
	if err != nil || len(next) != 1 || more || string(next[0].Body) != `{"text":"2"}` {
		t.Errorf("the second page is %+v, more: %t, %v", next, more, err)
	}
	_, _, err = s.CaseEntries(t.Context(), id, dbtest.NewID(t), 2)
	dbtest.IsFault(t, err, fault.Invalid, "the ID of an entry about the case")
	_, _, err = s.CaseEntries(t.Context(), dbtest.NewID(t), "", 2)
	dbtest.IsFault(t, err, fault.NotFound, "there is no case")
}

func oldClosedCasesAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	open := dbtest.OpenCase(t, s, dbtest.OpenedAs("open", federation.High))
	closed := dbtest.OpenCase(t, s, dbtest.OpenedAs("closed", federation.High), dbtest.ClosedCase(true),
		dbtest.NoteOnCase("done"))
	dbtest.Equal(t, "deleted too early", dbtest.Must(s.DeleteClosedCases(t.Context(), dbtest.T0, 10))(t), 0)
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteClosedCases(t.Context(), dbtest.After(time.Second), 10))(t), 1)
	list := dbtest.Must(s.Cases(t.Context(), casedb.CaseFilter{}))(t)
	if list.Total != 1 || list.Items[0].ID != open {
		t.Errorf("the remaining cases are %+v", list)
	}
	dbtest.Equal(t, "entries of the deleted case",
		len(dbtest.Must(s.EntriesAbout(t.Context(), federation.AboutCase(closed)))(t)), 0)
}
