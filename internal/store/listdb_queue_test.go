package store_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestQueueOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		alertPageContinuesFromCursor,
		queueSearchMatchesTitlesAndIOCs,
		searchStopsAtItsLimit,
		campaignsNeedSeveralSites,
	)
}

// titlesOf returns the titles of a page in order.
func titlesOf(t *testing.T, s *store.Store, q federation.AlertQuery) []string {
	t.Helper()
	var all []string
	for _, a := range dbtest.Must(s.PageAlerts(t.Context(), q))(t).Items {
		all = append(all, a.Title)
	}
	return all
}

func alertPageContinuesFromCursor(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	raise := func(title string, at time.Time) {
		t.Helper()
		if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, title, at), nil); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 7 { // two alerts have the same time and are ordered by ID
		raise(fmt.Sprint(i), dbtest.After(time.Duration(i/2)*time.Second))
	}
	first := dbtest.Must(s.PageAlerts(t.Context(), federation.AlertQuery{Limit: 3}))(t)
	dbtest.Equal(t, "first page", []bool{first.Newer, first.Older}, []bool{false, true})
	raise("new", dbtest.After(time.Minute))
	second := federation.AlertQuery{Limit: 3, After: federation.CursorOf(first.Items[2])}
	dbtest.Equal(t, "second page after a new alert", titlesOf(t, s, second), []string{"3", "2", "1"})
	last := dbtest.Must(s.PageAlerts(t.Context(), federation.AlertQuery{
		Limit: 3, After: federation.CursorOf(dbtest.Must(s.PageAlerts(t.Context(), second))(t).Items[2]),
	}))(t)
	dbtest.Equal(t, "last page", []bool{last.Newer, last.Older, len(last.Items) == 1}, []bool{true, false, true})
	dbtest.Equal(t, "previous page",
		titlesOf(t, s, federation.AlertQuery{Limit: 3, Before: federation.CursorOf(last.Items[0])}), []string{"3", "2", "1"})
	dbtest.Equal(t, "alerts that are newer than the first page",
		titlesOf(t, s, federation.AlertQuery{Limit: 3, Before: federation.CursorOf(first.Items[0])}), []string{"new"})
	if first.Items[0].RawLog != "" {
		t.Error("a page has raw logs")
	}
}

func queueSearchMatchesTitlesAndIOCs(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	mine := dbtest.AlertOf(t, "100% of Ünknown_hosts", dbtest.T0)
	mine.MitreTechniques = []string{"T1071.001", "T1071.001"}
	if _, _, err := s.RaiseAlert(t.Context(), mine, nil); err != nil {
		t.Fatal(err)
	}
	theirs := dbtest.Received(t, "7")
	theirs.CreatedAt, theirs.Source = dbtest.After(time.Hour), "federation:site-b"
	theirs.IOCs = []federation.IOC{{Type: federation.Domain, Value: "c2.evil.example"}}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	both := []string{"beacon 7", mine.Title}
	for name, c := range map[string]struct {
		query federation.AlertQuery
		want  []string
	}{
		"all": {federation.AlertQuery{}, both},
		// only the letters a to z match in any case
		"part of a title, other case": {federation.AlertQuery{Text: " UNKNOWN_H "}, nil},
		"part of a title, same case":  {federation.AlertQuery{Text: "nknown_h"}, both[1:]},
		"a percent sign":              {federation.AlertQuery{Text: "0% o"}, both[1:]},
		"an underscore":               {federation.AlertQuery{Text: "f_"}, nil},
		"the beginning of an IOC":     {federation.AlertQuery{Text: "C2.evil"}, both[:1]},
		"the middle of an IOC":        {federation.AlertQuery{Text: "evil"}, both[:1]},
		"words apart in a title":      {federation.AlertQuery{Text: "nknown_hosts 100%"}, both[1:]},
		"the ID of an alert":          {federation.AlertQuery{Text: mine.ID}, both[1:]},
		"a defanged IOC":              {federation.AlertQuery{Text: "c2[.]evil"}, both[:1]},
		"a technique":                 {federation.AlertQuery{Text: "t1071"}, both[1:]},
		"local":                       {federation.AlertQuery{Origin: federation.OriginLocal}, both[1:]},
		"peers":                       {federation.AlertQuery{Origin: federation.OriginPeers}, both[:1]},
		"a peer":                      {federation.AlertQuery{Origin: "site:site-b"}, both[:1]},
		"another peer":                {federation.AlertQuery{Origin: "site:site-c"}, nil},
		"a severity":                  {federation.AlertQuery{Severity: federation.Critical}, both[:1]},
		"a time":                      {federation.AlertQuery{Since: dbtest.T0, Until: dbtest.After(time.Hour)}, both[1:]},
	} {
		dbtest.Equal(t, name, titlesOf(t, s, c.query), c.want)
	}
	iocs := federation.IOCInput{Items: []federation.IOC{{Type: federation.Domain, Value: "new.example"}}}
	dbtest.Must(s.UpdateAlert(t.Context(), "", mine.ID, federation.AlertPatch{IOCs: &iocs},
		dbtest.After(time.Minute), nil))(t)
	dbtest.Equal(t, "an IOC that was removed", titlesOf(t, s, federation.AlertQuery{Text: "203.0"}), []string(nil))
	dbtest.Equal(t, "an IOC that was added", titlesOf(t, s, federation.AlertQuery{Text: "new.ex"}), both[1:])
}

// All pages of a limited search together must contain the same alerts as a search without a limit.
func searchStopsAtItsLimit(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var as []federation.Alert
	for i := range 120 {
		a := dbtest.Received(t, fmt.Sprint(i))
		a.ID, a.CreatedAt = fmt.Sprintf("a-%03d", i), dbtest.After(time.Duration(i/3)*time.Minute) // three alerts per minute
		a.Severity, a.Status = federation.Severities()[i%3], federation.AlertStatuses()[i%2]
		if i%40 == 5 {
			a.Title = fmt.Sprint("needle ", i)
		}
		if i%30 == 8 {
			a.IOCs = []federation.IOC{{Type: federation.Domain, Value: fmt.Sprintf("needle-%d.example", i)}}
		}
		a.MitreTechniques = []string{"T1071"}
		as = append(as, a)
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	everything := dbtest.DB(s).SearchLimits
	queries := map[string]federation.AlertQuery{
		"a text": {Text: "needle"}, "a text without matches": {Text: "haystack"}, "marks of all alerts": {Text: "t1071"},
		"a text and a condition":              {Text: "needle", Severity: federation.Severities()[2]},
		"marks of all alerts and a condition": {Text: "T1071", Status: federation.AlertStatuses()[1]}, "two conditions": {
			Severity: federation.Severities()[1], Status: federation.AlertStatuses()[0],
		},
		"conditions that exclude each other": {Severity: federation.Critical, Origin: federation.OriginLocal}, "a period": {
			Text: "needle", Since: dbtest.After(10 * time.Minute), Until: dbtest.After(30 * time.Minute),
		},
	}
	for name, q := range queries {
		q.Limit = 4
		for _, back := range []bool{false, true} {
			ends := federation.Cursor{At: dbtest.After(-time.Hour), ID: "a"}
			pages := func(r sqldb.SearchLimits) (found []string, requests int) {
				dbtest.DB(s).SearchLimits = r
				seen := map[string]bool{}
				for q, more := q, true; more; requests++ {
					if back && requests == 0 {
						q.Before = ends
					}
					page := dbtest.Must(s.PageAlerts(t.Context(), q))(t)
					for _, a := range page.Items {
						seen[a.ID] = true
					}
					next := page.LookedTo
					if back {
						if more = page.Newer; next.IsZero() && more {
							next = federation.CursorOf(page.Items[0])
						}
						q.Before = next
					} else {
						if more = page.Older; next.IsZero() && more {
							next = federation.CursorOf(page.Items[len(page.Items)-1])
						}
						q.After = next
					}
					if requests > 200 {
						t.Fatalf("%s: the search does not end", name)
					}
				}
				return slices.Sorted(maps.Keys(seen)), requests
			}
			want, _ := pages(everything)
			got, requests := pages(sqldb.SearchLimits{Titles: 13, Rows: 7, Common: 10})
			dbtest.Equal(t, fmt.Sprintf("%s, back %t", name, back), got, want)
			if len(want) == 0 && requests == 1 && name != "conditions that exclude each other" {
				t.Errorf("%s: one request has examined all alerts", name)
			}
			dbtest.DB(s).SearchLimits = everything
		}
	}
}

func campaignsNeedSeveralSites(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	shared := []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}
	for i := range 3 { // the domain occurs at one site only, so it is no campaign
		a := dbtest.AlertOf(t, fmt.Sprint("mine ", i), dbtest.After(time.Duration(i)*time.Minute))
		a.IOCs = append(slices.Clone(shared[:min(i, 1)]), federation.IOC{Type: federation.Domain, Value: "only.here.example"})
		a.MitreTechniques = []string{"T1071"}
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	theirs := dbtest.Received(t, "7")
	theirs.CreatedAt, theirs.IOCs, theirs.MitreTechniques = dbtest.After(time.Hour), shared, []string{"T1071", "T9999"}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	got := dbtest.Must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, dbtest.T0))(t)
	dbtest.Equal(t, "campaigns", got.Items, []federation.Campaign{
		{
			Kind: "ip", Value: "203.0.113.7", Sites: []federation.SiteID{"", "site-b"}, Alerts: 3,
			First: dbtest.After(time.Minute), Last: dbtest.After(time.Hour), Severity: federation.Critical,
		},
		{
			Kind: federation.Technique, Value: "T1071", Sites: []federation.SiteID{"", "site-b"}, Alerts: 4, First: dbtest.T0,
			Last: dbtest.After(time.Hour),
		},
	})
	dbtest.DB(s).SearchLimits.Common = 4 // of 9 marks: those of the peer's alert, and some of the last local one
	got = dbtest.Must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, dbtest.T0))(t)
	dbtest.Equal(t, "among the newest marks", []any{got.Items, got.Since}, []any{
		[]federation.Campaign(nil), dbtest.After(2*time.Minute + time.Microsecond),
	})
	dbtest.DB(s).SearchLimits.Common = 6
	got = dbtest.Must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, dbtest.T0))(t)
	dbtest.Equal(t, "among more marks", []any{len(got.Items), got.Since}, []any{
		2, dbtest.After(time.Minute + time.Microsecond),
	})
	if got := dbtest.Must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5},
		dbtest.After(30*time.Minute)))(t); len(got.Items) != 0 {
		t.Errorf("a period with alerts of one site: %v", got)
	}
}

// BenchmarkQueuePage reads a page of a queue of 100,000 alerts.
func BenchmarkQueuePage(b *testing.B) {
	s, err := store.Open(b.Context(), "sqlite:"+filepath.Join(b.TempDir(), "site.db"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			b.Error(err)
		}
	}()
	if _, err := s.Migrate(b.Context()); err != nil {
		b.Fatal(err)
	}
	for batch := range 200 {
		as := make([]federation.Alert, 500)
		for i := range as {
			n := batch*500 + i
			as[i] = federation.SharedAlert{
				Version: federation.SharedAlertVersion, OriginSite: federation.SiteID(fmt.Sprintf("site-%d", n%9)), OriginName: "S",
				OriginID: fmt.Sprint(n), RaisedAt: dbtest.T0,
				NewAlert: federation.NewAlert{Title: fmt.Sprintf("Beacon number %d to a known host", n),
					Severity: federation.Severities()[n%5], Source: "edr", Description: "Regular connections.",
					IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP,
						Value: fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255)}}}, MitreTechniques: []string{"T1071.001"}},
			}.Received(fmt.Sprintf("alert-%06d", n), dbtest.After(time.Duration(n)*time.Second))
		}
		if _, err := s.ReceiveAlerts(b.Context(), as, nil); err != nil {
			b.Fatal(err)
		}
	}
	middle := federation.Cursor{At: dbtest.After(50_000 * time.Second), ID: "alert-050000"}
	for name, q := range map[string]federation.AlertQuery{
		"newest": {}, "from the middle": {After: middle}, "severity": {Severity: federation.High},
		"peer":      {Origin: "site:site-3"},
		"rare text": {Text: "number 4711 "}, "text without matches": {Text: "no such thing"}, "IOC": {Text: "10.0.12.7"},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := s.PageAlerts(b.Context(), q); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("campaigns of a day", func(b *testing.B) {
		for b.Loop() {
			if _, err := s.Campaigns(b.Context(), federation.CampaignQuery{Limit: 5},
				dbtest.After(100_000*time.Second-24*time.Hour)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
