package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestListsearchOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		searchedListIsComplete,
		changedAlertsAreListedOnce,
	)
}

// allPages returns the IDs of all alerts of a list, page by page.
func allPages(t *testing.T, s *store.Store, f federation.AlertFilter) (ids []string) {
	t.Helper()
	for {
		page := dbtest.Must(s.ListAlerts(t.Context(), f))(t)
		for _, a := range page.Items {
			ids = append(ids, a.ID)
		}
		if page.Next == "" || !f.Changed.IsZero() && !page.More {
			return ids
		}
		next := dbtest.Must(federation.ParseCursor("next", page.Next))(t)
		if f.Changed.IsZero() {
			f.After = next
		} else {
			f.Changed = next
		}
	}
}

// pollAll reads changed alerts until there are no further ones.
func pollAll(t *testing.T, s *store.Store, f federation.AlertFilter) (ids []string) {
	t.Helper()
	for {
		page := dbtest.Must(s.ListAlerts(t.Context(), f))(t)
		if len(page.Items) == 0 && page.Next == f.Changed.String() {
			return ids
		}
		for _, a := range page.Items {
			ids = append(ids, a.ID)
		}
		f.Changed = dbtest.Must(federation.ParseCursor("next", page.Next))(t)
	}
}

func searchedListIsComplete(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	raise := func(id, address, asset string) {
		t.Helper()
		a := federation.NewAlert{
			Title: "scan " + id, Severity: federation.Low, Source: "ids", AffectedAssets: []string{asset},
		}.
			Alert(id, dbtest.After(time.Duration(len(id))*time.Minute))
		a.IOCs = []federation.IOC{{Type: federation.IP, Value: address}}
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	raise("a", "203.0.113.7", "srv-1")
	raise("bb", "203.0.113.70", "srv-1")
	raise("ccc", "203.0.113.7", "srv-2")
	theirs := dbtest.Received(t, "7")
	theirs.CreatedAt = dbtest.After(time.Hour)
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)

	for name, c := range map[string]struct {
		filter federation.AlertFilter
		want   []string
	}{
		"everything":                  {federation.AlertFilter{}, []string{theirs.ID, "ccc", "bb", "a"}},
		"words of a title":            {federation.AlertFilter{Text: "scan"}, []string{"ccc", "bb", "a"}},
		"the beginning of an address": {federation.AlertFilter{Text: "203.0.113[.]7"}, []string{"ccc", "bb", "a"}},
		"exactly one address":         {federation.AlertFilter{IOC: "203.0.113[.]7"}, []string{"ccc", "a"}},
		"address and source":          {federation.AlertFilter{IOC: "203.0.113.7", Source: "other"}, nil},
		"asset":                       {federation.AlertFilter{IOC: "SRV-1"}, []string{"bb", "a"}},
		"alerts of peers":             {federation.AlertFilter{Origin: federation.OriginPeers}, []string{theirs.ID}},
		"one of two values": {
			federation.AlertFilter{AnyOf: []federation.AlertFilter{{Severity: federation.Low}, {Severity: theirs.Severity}}},
			[]string{theirs.ID, "ccc", "bb", "a"},
		},
		"two minutes and more": {
			federation.AlertFilter{Since: dbtest.After(2 * time.Minute), Until: dbtest.After(30 * time.Minute)},
			[]string{"ccc", "bb"},
		},
	} {
		for limit := 1; limit <= 3; limit++ {
			c.filter.Limit = limit
			dbtest.Equal(t, fmt.Sprintf("%s, in pages of %d", name, limit), allPages(t, s, c.filter), c.want)
		}
	}
}

func changedAlertsAreListedOnce(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, severity := range []federation.Severity{federation.Low, federation.High, federation.Low, federation.High} {
		a := federation.NewAlert{Title: "x", Severity: severity, Source: "ids"}.Alert(fmt.Sprint(i),
			dbtest.After(time.Duration(i)*time.Minute))
		a.MatchKey, a.DedupHash = a.ID, a.ID
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Must(s.UpdateAlert(t.Context(), "", "1", federation.AlertPatch{Status: federation.Triaged},
		dbtest.After(time.Hour), nil))(t)

	since := federation.AlertFilter{
		Changed: federation.Cursor{At: dbtest.After(time.Minute), ID: "0"}, Settled: dbtest.After(2 * time.Hour),
	}
	for _, limits := range []sqldb.SearchLimits{sqldb.DefaultSearchLimits, {Counted: 1}} {
		dbtest.DB(s).SearchLimits = limits
		since.Severity, since.Limit = "", 1
		dbtest.Equal(t, "changes, oldest first", allPages(t, s, since), []string{"2", "3", "1"})
		since.Severity = federation.High
		page := dbtest.Must(s.ListAlerts(t.Context(), since))(t)
		for page.Next != "" && len(page.Items) == 0 { // a limited search may return an empty page
			since.Changed = dbtest.Must(federation.ParseCursor("next", page.Next))(t)
			page = dbtest.Must(s.ListAlerts(t.Context(), since))(t)
		}
		dbtest.Equal(t, "the first change of an alert with high severity", page.Items[0].ID, "3")
		since.Changed, since.Severity = federation.Cursor{At: dbtest.After(time.Minute), ID: "0"}, ""
		for _, severity := range []federation.Severity{federation.Low, federation.High} {
			one := since
			one.Severity = severity
			since.AnyOf = append(since.AnyOf, one)
		}
		dbtest.Equal(t, "changes with one of two severities", pollAll(t, s, since), []string{"2", "3", "1"})
		since.AnyOf = nil
	}

	since.Severity, since.Settled = "", dbtest.After(30*time.Minute)
	dbtest.Equal(t, "changes that are old enough", allPages(t, s, since), []string{"2", "3"})
	since.Changed = federation.Cursor{At: dbtest.After(3 * time.Hour), ID: "0"}
	if next := dbtest.Must(s.ListAlerts(t.Context(), since))(t).Next; next != since.Changed.String() {
		t.Errorf("without changes, the next position is %s, want that of the request", next)
	}
}
