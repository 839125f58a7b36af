package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestListOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		alertsComeInPages,
		alertCountStopsAtItsLimit,
		listWithSeveralFiltersIsComplete,
		alertsAreFiltered,
	)
}

func alertsComeInPages(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	empty := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t)
	dbtest.Equal(t, "an empty list", empty, federation.List[federation.Alert]{
		Items: []federation.Alert{}, Limit: federation.DefaultPageLimit,
	})

	var want []string // newest first; three alerts each have the same time and are ordered by ID
	for i := range 120 {
		a := dbtest.AlertOf(t, fmt.Sprint("n ", i), dbtest.After(time.Duration(i/3)*time.Microsecond))
		a.ID = fmt.Sprintf("%04d", (i*37)%1000)
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	for first := 117; first >= 0; first -= 3 {
		ids := []string{}
		for i := first; i < first+3; i++ {
			ids = append(ids, fmt.Sprintf("%04d", (i*37)%1000))
		}
		for range ids {
			top := 0
			for i := range ids {
				if ids[i] > ids[top] {
					top = i
				}
			}
			want = append(want, ids[top])
			ids[top] = ""
		}
	}
	var got []string
	for skip := 0; skip < 120; skip += 50 {
		page := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{Page: federation.Page{Skip: skip}}))(t)
		if page.Total != 120 || page.Skip != skip || page.Limit != 50 {
			t.Errorf("the page at %d has total %d, skip %d, limit %d", skip, page.Total, page.Skip, page.Limit)
		}
		for _, a := range page.Items {
			got = append(got, a.ID)
		}
	}
	dbtest.Equal(t, "all pages", got, want)
	past := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{Page: federation.Page{Skip: 1000, Limit: 10}}))(t)
	dbtest.Equal(t, "past the end", past, federation.List[federation.Alert]{
		Items: []federation.Alert{}, Total: 120, Skip: 1000, Limit: 10,
	})
}

// The total of a list is limited, but the last page has the exact number.
func alertCountStopsAtItsLimit(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var as []federation.Alert
	for i := range 9 {
		as = append(as, dbtest.Received(t, fmt.Sprint(i)))
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	of := as[0].Origin.SiteID
	dbtest.Equal(t, "alerts of the origin",
		dbtest.Must(s.CountAlertsOf(t.Context(), []federation.SiteID{of, "site-z"}))(t), map[federation.SiteID]int{of: 9})
	dbtest.Equal(t, "alerts of an unknown origin",
		dbtest.Must(s.CountAlertsOf(t.Context(), []federation.SiteID{"site-z"}))(t), map[federation.SiteID]int{})
	dbtest.Equal(t, "without an origin", dbtest.Must(s.CountAlertsOf(t.Context(), nil))(t), map[federation.SiteID]int{})
	total := func(skip, limit int) []any {
		t.Helper()
		page := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{
			Page: federation.Page{Skip: skip, Limit: limit},
		}))(t)
		return []any{len(page.Items), page.Total, page.More}
	}
	for _, c := range []struct {
		counted, skip, limit int
		want                 []any
	}{
		{9, 0, 4, []any{4, 9, false}},
		{8, 0, 4, []any{4, 8, true}},
		{5, 0, 9, []any{9, 9, false}},
		{5, 0, 8, []any{8, 8, true}}, // at least the number of alerts on the page
		{5, 4, 4, []any{4, 8, true}},
		{5, 8, 4, []any{1, 9, false}}, // the last page
		{5, 0, 20, []any{9, 9, false}},
		{5, 20, 4, []any{0, 5, true}},
	} {
		dbtest.DB(s).SearchLimits.Counted = c.counted
		dbtest.Equal(t, fmt.Sprintf("limit %d, skip %d, page size %d", c.counted, c.skip, c.limit),
			total(c.skip, c.limit), c.want)
	}
}

// The limits of a search change how a list is read, but not its alerts.
func listWithSeveralFiltersIsComplete(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	as := make([]federation.Alert, 120)
	for i := range as {
		as[i] = dbtest.Received(t, fmt.Sprint(i))
		as[i].CreatedAt = dbtest.After(time.Duration(i/2) * time.Second) // two alerts per second
		as[i].Severity, as[i].TLP = federation.Severities()[i%3], federation.TLPs()[i%2]
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	everything := dbtest.DB(s).SearchLimits
	few := everything
	few.Counted, few.Rows = 7, 5
	for name, filter := range map[string]federation.AlertFilter{
		"matching filters":      {Severity: federation.Severities()[1], TLP: federation.TLPs()[0]},
		"contradicting filters": {Severity: federation.Severities()[1], Source: "suricata"},
		"a rare combination":    {Severity: federation.Severities()[2], TLP: federation.TLPs()[1], Source: as[0].Source},
		"after a cursor": {
			Severity: federation.Severities()[1], TLP: federation.TLPs()[0], After: federation.CursorOf(as[60]),
		},
	} {
		for _, skip := range []int{0, 3, 9, 1000} {
			pages := func(r sqldb.SearchLimits) (ids []string, total int) {
				dbtest.DB(s).SearchLimits = r
				q := filter
				q.Skip, q.Limit = skip, 4
				for answers := 0; ; answers++ {
					page := dbtest.Must(s.ListAlerts(t.Context(), q))(t)
					for _, a := range page.Items {
						ids = append(ids, a.ID)
					}
					total += page.Total
					if (page.LookedTo != "") != page.More && len(page.Items) < q.Limit && len(page.Items) > 0 {
						t.Fatalf("%s: the search reached %q, and More is %t", name, page.LookedTo, page.More)
					}
					switch {
					case page.LookedTo != "":
						q.After, q.Skip = dbtest.Must(federation.ParseCursor("after", page.LookedTo))(t), max(0, q.Skip-page.Total)
					case page.Next != "":
						total -= page.Total // the next page includes it again
						q.Skip += q.Limit
					default:
						return ids, total
					}
					if answers > 200 {
						t.Fatalf("%s: the search does not end", name)
					}
				}
			}
			want, all := pages(everything)
			got, total := pages(few)
			what := fmt.Sprintf("%s, skip %d", name, skip)
			dbtest.Equal(t, what, got, want)
			if skip == 0 {
				dbtest.Equal(t, what+": total", total, all)
			}
		}
	}
}

func alertsAreFiltered(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, sev := range federation.Severities() {
		a := dbtest.AlertOf(t, fmt.Sprint("local ", i), dbtest.After(time.Duration(i)*time.Second))
		a.Severity, a.TLP = sev, federation.TLPs()[i]
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		if sev == federation.High {
			dbtest.Must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0,
				nil))(t)
		}
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{dbtest.Received(t, "1"), dbtest.Received(t, "2")}, nil))(t)
	for name, test := range map[string]struct {
		filter federation.AlertFilter
		want   int
	}{
		"everything":               {federation.AlertFilter{}, 7},
		"a severity":               {federation.AlertFilter{Severity: federation.Critical}, 3},
		"a status":                 {federation.AlertFilter{Status: federation.Resolved}, 1},
		"a label":                  {federation.AlertFilter{TLP: federation.TLPAmberStrict}, 1},
		"a local source":           {federation.AlertFilter{Source: "suricata"}, 5},
		"a peer":                   {federation.AlertFilter{Source: "federation:site-b"}, 2},
		"a source in another case": {federation.AlertFilter{Source: "SURICATA"}, 5},
		"a source with a wildcard": {federation.AlertFilter{Source: "sur*"}, 5},
		"a wildcard of SQL":        {federation.AlertFilter{Source: "%"}, 0},
		"all three": {
			federation.AlertFilter{Severity: federation.Critical, Status: federation.New, Source: "suricata"}, 1,
		},
		"all three, one does not match": {
			federation.AlertFilter{Severity: federation.Critical, Status: federation.Resolved, Source: "suricata"}, 0,
		},
	} {
		page := dbtest.Must(s.ListAlerts(t.Context(), test.filter))(t)
		if page.Total != test.want || len(page.Items) != test.want {
			t.Errorf("%s: total %d with %d items, want %d", name, page.Total, len(page.Items), test.want)
		}
	}
}
