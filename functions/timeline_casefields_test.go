package functions_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func changing(b federation.ChangedBody) ask.CaseInput {
	return ask.CaseInput{Kind: federation.EntryChanged, Change: &b}
}

func (s timelineSite) entries(about string) []federation.Entry {
	s.Helper()
	entries, err := s.store.EntriesAbout(s.Context(), about)
	if err != nil {
		s.Fatal(err)
	}
	return entries
}

func TestRepeatedChangeOfSummaryAddsOneEntry(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon", Severity: federation.High}).ID
	in := changing(federation.ChangedBody{
		Summary: new(" One host.\r\nIsolated. "), Verdict: new(federation.CaseBenign), Assignee: new("Ana"),
	})
	s.mustAdd(id, in)
	c := s.mustAdd(id, in)
	if c.Summary != "One host.\nIsolated." || c.Verdict != federation.CaseBenign || c.Assignee != "Ana" {
		t.Errorf("got %+v", c)
	}
	if entries := s.entries(federation.AboutCase(id)); len(entries) != 2 {
		t.Errorf("want one change, got %+v", entries)
	}
	_, err := s.add(id, changing(federation.ChangedBody{Verdict: new(federation.CaseVerdict("bad"))}))
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), federation.CaseVerdictForm) {
		t.Errorf("an unknown verdict: got %v", err)
	}
}

func TestChangeOfOutdatedSummaryIsRejected(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon"}).ID
	edit := func(from, to string) error {
		in := changing(federation.ChangedBody{Summary: &to})
		in.Previous = &federation.ChangedBody{Summary: &from}
		_, err := s.add(id, in)
		return err
	}
	for range 2 {
		if err := edit("", "by\nAna"); err != nil {
			t.Fatal(err)
		}
	}
	if err := edit("", "by Jon"); !fault.Is(err, fault.Conflict) {
		t.Errorf("got %v, want a conflict", err)
	}
	if err := edit("by\r\nAna", "by both"); err != nil {
		t.Error(err)
	}
}

func TestCasesOfPersonAreAssignedOrHaveOpenTask(t *testing.T) {
	s := startTimeline(t)
	const ana = `Ana <"100%">`
	task := func(person string, done bool) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: ana, Person: person, Done: done}}
	}
	for title, in := range map[string]ask.CaseInput{
		"assigned":       changing(federation.ChangedBody{Assignee: new(ana)}),
		"closed":         changing(federation.ChangedBody{Assignee: new(ana), Closed: new(true)}),
		"longer name":    changing(federation.ChangedBody{Assignee: new(ana + "a")}),
		"open task":      task(ana, false),
		"finished task":  task(ana, true),
		"task of others": task("Jon", false),
	} {
		s.mustAdd(s.open(ask.NewCase{Title: title}).ID, in)
	}
	list, err := function.Ask(t.Context(), s.bus, own, ask.Cases, ask.CaseQuery{Person: ana})
	var titles []string
	tasks := 0
	for _, c := range list.Items {
		titles, tasks = append(titles, c.Title), tasks+len(c.OpenTasksOf(ana))
	}
	if slices.Sort(titles); err != nil || !slices.Equal(titles, []string{"assigned", "open task"}) || tasks != 1 {
		t.Errorf("got %q with %d tasks, %v", titles, tasks, err)
	}
}

func TestClosingAlertsOfClosedCaseRejectsAnotherResult(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon"}).ID
	closing := func(verdict federation.CaseVerdict, summary string) ask.CaseInput {
		in := changing(federation.ChangedBody{Closed: new(true), Verdict: &verdict, Summary: &summary, Reason: "done"})
		in.CloseAlerts = true
		return in
	}
	for range 2 {
		s.mustAdd(id, closing(federation.CaseBenign, "A test."))
	}
	for _, in := range []ask.CaseInput{
		closing(federation.CaseFalsePositive, "A test."), closing(federation.CaseBenign, "A drill."),
	} {
		if _, err := s.add(id, in); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s, %q: got %v, want a conflict", *in.Change.Verdict, *in.Change.Summary, err)
		}
	}
}

func TestChangeOfOutdatedFieldIsRejected(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon", Severity: federation.Low}).ID
	seen := federation.ChangedBody{
		Title: new("Beacon"), Severity: new(federation.Low), Assignee: new(""), Verdict: new(federation.CaseVerdict("")),
	}
	s.mustAdd(id, changing(federation.ChangedBody{
		Title: new("Worm"), Severity: new(federation.High), Assignee: new("Jon"), Verdict: new(federation.CaseBenign),
	}))
	for _, c := range []struct {
		field  string
		change federation.ChangedBody
	}{
		{"title", federation.ChangedBody{Title: new("Scan")}},
		{"severity", federation.ChangedBody{Severity: new(federation.Medium)}},
		{"assignee", federation.ChangedBody{Assignee: new("Ana")}},
		{"verdict", federation.ChangedBody{Verdict: new(federation.CaseFalsePositive)}},
		{"verdict", federation.ChangedBody{Closed: new(true)}},
	} {
		in := changing(c.change)
		in.Previous, in.CloseAlerts = &seen, c.change.Closed != nil
		_, err := s.add(id, in)
		if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "changed the "+c.field+" of") {
			t.Errorf("got %v, want a conflict of the %s", err, c.field)
		}
	}
	other := changing(federation.ChangedBody{Summary: new("One host.")})
	other.Previous = &seen
	s.mustAdd(id, other)
}
