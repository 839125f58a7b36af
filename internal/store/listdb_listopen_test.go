package store_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestListopenOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		openMeansTheSameInListQueueAndExport,
		listOfOpenAlertsContinuesBehindMutedOnes,
	)
}

func sortedTitles(alerts []federation.Alert) (all []string) {
	for _, a := range alerts {
		all = append(all, a.Title)
	}
	slices.Sort(all)
	return all
}

func openMeansTheSameInListQueueAndExport(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	ctx := t.Context()
	s.Mute(federation.NewMuteRule{Title: "x muted"})
	s.Report(dbtest.Scan("x muted", "ws-1"))
	for _, status := range federation.AlertStatuses() {
		s.Edit(s.Report(dbtest.Scan("x "+string(status), "ws-1")).ID, federation.AlertPatch{Status: status})
	}
	s.Edit(s.Report(dbtest.Scan("x retracted", "ws-1")).ID, federation.AlertPatch{Retraction: "a test"})
	want := []string{"x escalated", "x investigating", "x new", "x retracted", "x triaged"}

	for name, filter := range map[string]federation.AlertFilter{
		"list": {}, "source": {Source: "suricata"}, "search": {Text: "x"}, "IOC": {IOC: "203.0.113.5"},
		"oldest": {Sort: federation.OldestFirst}, "severity": {Sort: federation.HighestSeverityFirst},
		"updated": {Sort: federation.LatestChangeFirst},
		"changed": {Changed: federation.Cursor{At: dbtest.T0, ID: "0"}, Settled: s.Now.Add(time.Hour)},
	} {
		filter = filter.WithValues("", "open", "")
		dbtest.Equal(t, name+": error", filter.Validate(), nil)
		list := dbtest.Must(s.ListAlerts(ctx, filter))(t)
		dbtest.Equal(t, name, sortedTitles(list.Items), want)
		dbtest.Equal(t, name+": total", list.Total, len(want))
	}
	open := federation.WorkQuery{State: federation.WorkOpen, Limit: 20}
	dbtest.Equal(t, "queue", sortedTitles(dbtest.Must(s.PageWork(ctx, open))(t).Items), want)
	dbtest.Equal(t, "count of the queue", s.Open(), len(want)-1) // the retracted alert needs no work
	exported, _, err := s.ExportAlerts(ctx, open, time.Time{})
	dbtest.Equal(t, "export", sortedTitles(dbtest.Must(exported, err)(t)), want)

	all := dbtest.Must(s.ListAlerts(ctx, federation.AlertFilter{}))(t).Items
	for _, state := range federation.WorkStates() {
		matching := slices.DeleteFunc(slices.Clone(all), func(a federation.Alert) bool { return !state.Matches(a) })
		listed := dbtest.Must(s.PageWork(ctx, federation.WorkQuery{State: state}))(t).Items
		dbtest.Equal(t, string(state), sortedTitles(listed), sortedTitles(matching))
	}
	both := dbtest.Must(s.ListAlerts(ctx, federation.AlertFilter{}.WithValues("", "open,new", "")))(t)
	dbtest.Equal(t, "open or new", sortedTitles(both.Items),
		[]string{"x escalated", "x investigating", "x muted", "x new", "x retracted", "x triaged"})
}

func listOfOpenAlertsContinuesBehindMutedOnes(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	dbtest.DB(s.Store).SearchLimits.Counted = 3
	s.Report(dbtest.Scan("new", "ws-1"))
	s.Edit(s.Report(dbtest.Scan("triaged", "ws-1")).ID, federation.AlertPatch{Status: federation.Triaged})
	s.Mute(federation.NewMuteRule{Asset: "scan-1"})
	for i := range 4 {
		s.Report(dbtest.Scan(fmt.Sprint("noise ", i), "scan-1"))
	}
	filter := federation.AlertFilter{}.WithValues("", "open", "")
	dbtest.Equal(t, "first page", sortedTitles(dbtest.Must(s.ListAlerts(t.Context(), filter))(t).Items),
		[]string{"new", "triaged"})
}
