package store_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func casesAreFoundByTextsAndValues(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	stored, copied := dbtest.AlertOf(t, "NanoCore beacon", dbtest.T0), dbtest.AlertOf(t, "Deleted worm", dbtest.T0)
	stored.IOCs, stored.AffectedAssets = []federation.IOC{{Type: federation.Domain, Value: "c2.evil.com"}}, []string{"WS-17"}
	if _, _, err := s.RaiseAlert(ctx, stored, nil); err != nil {
		t.Fatal(err)
	}
	adding := func(a federation.Alert) logdb.NewEntry {
		return logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(dbtest.Own.ID, a))(t)}
	}
	value := func(kind, text string) logdb.NewEntry {
		return logdb.NewEntry{ID: dbtest.NewID(t), Kind: federation.EntryNote, Body: federation.ValueNoteBody{
			Adds: &federation.CaseValue{Type: kind, Value: text}, NoteBody: federation.NoteBody{Text: text},
		}}
	}
	removed := value("asset", "printer")
	one := dbtest.OpenCase(t, s, dbtest.OpenedAs("One", federation.High), adding(stored), adding(copied),
		dbtest.NoteOnCase(`Ran C:\Tools\Mimikatz, sent to 198.51.100[.]77.`))
	two := dbtest.OpenCase(t, s, dbtest.OpenedAs("Two", federation.Low), value("domain", "c2.evil.com"),
		value("ip", "192.0.2.9"), value("ip", "203.0.113.0/24"), removed,
		logdb.NewEntry{Kind: federation.EntryNote, Body: federation.ValueNoteBody{Removes: removed.ID}},
		logdb.NewEntry{Kind: federation.EntryChanged, Body: federation.ChangedBody{Summary: new("Große Übung")}})
	list := func(f casedb.CaseFilter) (ids []string) {
		for _, c := range dbtest.Must(s.Cases(ctx, f))(t).Items {
			ids = append(ids, c.ID)
		}
		return ids
	}
	for text, want := range map[string][]string{
		`tools\mimi`: {one}, "198.51.100.77": {one}, "nano*con": {one}, "ws-*": {one}, "worm": {one}, "übung": {two},
		"evil[.]com": {one, two}, "192.0.2.0/24": {two}, two[28:]: {two}, "printer": nil, "summary": nil, "con*nano": nil,
		"übung große": {two}, "mimikatz ws-17 nano*": {one}, `"sent to"`: {one}, `"to sent"`: nil, `"nano*"`: nil,
		"worm,übung": {one, two}, "worm übung": nil, "evil -worm": {two}, `C:\Tools`: {one}, "mimikatz, sent": {one},
		"203.0.113.44": {two}, "203.0.114.44": nil, "severity:high": nil,
	} {
		dbtest.Equal(t, text, list(casedb.CaseFilter{Text: text}), want)
	}
	dbtest.Equal(t, "second page", list(casedb.CaseFilter{Text: "evil", Page: federation.Page{Skip: 1}}), []string{two})
	dbtest.Equal(t, "end of the ID", list(casedb.CaseFilter{IDEnd: strings.ToUpper(one[28:])}), []string{one})
	for text, want := range map[string]int{
		"203.0.113.44": 1, "198.51.100.77": 1, "198.51.100.7": 0, "evil.com": 2, "mimikatz": 1,
	} {
		term := dbtest.Must(federation.ParseSearchTerm(text))(t)
		dbtest.Equal(t, "cases with the value "+text, dbtest.Must(s.FindCases(ctx, term, false))(t).Total, want)
	}
	related := dbtest.Must(s.RelatedCases(ctx, two, dbtest.Must(s.Case(ctx, two))(t).Values))(t)
	dbtest.Equal(t, "related", related.Items,
		[]federation.FoundCase{{ID: one, Title: "One", Severity: federation.High, Matched: "c2.evil.com"}})
}
