package store

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, openMeansTheSameInListQueueAndExport, listOfOpenAlertsContinuesBehindMutedOnes)
}

// listOpen returns a call that lists the open alerts with a text.
func listOpen(text string) func(context.Context, *Store) error {
	return func(ctx context.Context, s *Store) error {
		limits := s.db.searchLimits
		defer func() { s.db.searchLimits = limits }()
		s.db.searchLimits.counted = big / 20 // a small part of the table, as in a large one
		_, err := s.ListAlerts(ctx, federation.AlertFilter{Text: text}.WithValues("", "open", ""))
		return err
	}
}

func sortedTitles(alerts []federation.Alert) (all []string) {
	for _, a := range alerts {
		all = append(all, a.Title)
	}
	slices.Sort(all)
	return all
}

func openMeansTheSameInListQueueAndExport(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	ctx := t.Context()
	s.mute(federation.NewMuteRule{Title: "x muted"})
	s.report(scan("x muted", "ws-1"))
	for _, status := range federation.AlertStatuses() {
		s.edit(s.report(scan("x "+string(status), "ws-1")).ID, federation.AlertPatch{Status: status})
	}
	s.edit(s.report(scan("x retracted", "ws-1")).ID, federation.AlertPatch{Retraction: "a test"})
	want := []string{"x escalated", "x investigating", "x new", "x retracted", "x triaged"}

	for name, filter := range map[string]federation.AlertFilter{
		"list": {}, "source": {Source: "suricata"}, "search": {Text: "x"}, "IOC": {IOC: "203.0.113.5"},
		"oldest": {Sort: federation.OldestFirst}, "severity": {Sort: federation.HighestSeverityFirst},
		"updated": {Sort: federation.LatestChangeFirst},
		"changed": {Changed: federation.Cursor{At: t0, ID: "0"}, Settled: s.now.Add(time.Hour)},
	} {
		filter = filter.WithValues("", "open", "")
		equal(t, name+": error", filter.Validate(), nil)
		list := must(s.ListAlerts(ctx, filter))(t)
		equal(t, name, sortedTitles(list.Items), want)
		equal(t, name+": total", list.Total, len(want))
	}
	open := federation.WorkQuery{State: federation.WorkOpen, Limit: 20}
	equal(t, "queue", sortedTitles(must(s.PageWork(ctx, open))(t).Items), want)
	equal(t, "count of the queue", s.open(), len(want))
	exported, _, err := s.ExportAlerts(ctx, open, time.Time{})
	equal(t, "export", sortedTitles(must(exported, err)(t)), want)

	all := must(s.ListAlerts(ctx, federation.AlertFilter{}))(t).Items
	for _, state := range federation.WorkStates() {
		matching := slices.DeleteFunc(slices.Clone(all), func(a federation.Alert) bool { return !state.Matches(a) })
		listed := must(s.PageWork(ctx, federation.WorkQuery{State: state}))(t).Items
		equal(t, string(state), sortedTitles(listed), sortedTitles(matching))
	}
	both := must(s.ListAlerts(ctx, federation.AlertFilter{}.WithValues("", "open,new", "")))(t)
	equal(t, "open or new", sortedTitles(both.Items),
		[]string{"x escalated", "x investigating", "x muted", "x new", "x retracted", "x triaged"})
}

func listOfOpenAlertsContinuesBehindMutedOnes(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.db.searchLimits.counted = 3
	s.report(scan("new", "ws-1"))
	s.edit(s.report(scan("triaged", "ws-1")).ID, federation.AlertPatch{Status: federation.Triaged})
	s.mute(federation.NewMuteRule{Asset: "scan-1"})
	for i := range 4 {
		s.report(scan(fmt.Sprint("noise ", i), "scan-1"))
	}
	filter := federation.AlertFilter{}.WithValues("", "open", "")
	first := must(s.ListAlerts(t.Context(), filter))(t)
	equal(t, "alerts and total of the first page", []int{len(first.Items), first.Total}, []int{0, 0})
	filter.After = must(federation.ParseCursor("after", first.LookedTo))(t)
	equal(t, "second page", sortedTitles(must(s.ListAlerts(t.Context(), filter))(t).Items), []string{"new", "triaged"})
}
