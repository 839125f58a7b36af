package store

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// titlesOf returns the titles of a page in order.
func titlesOf(t *testing.T, s *Store, q federation.AlertQuery) []string {
	t.Helper()
	var all []string
	for _, a := range must(s.PageAlerts(t.Context(), q))(t).Items {
		all = append(all, a.Title)
	}
	return all
}

func alertPageContinuesFromCursor(t *testing.T, f fixture) {
	s := f.migrated(t)
	raise := func(title string, at time.Time) {
		t.Helper()
		if _, _, err := s.RaiseAlert(t.Context(), alertOf(t, title, at), nil); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 7 { // two alerts have the same time and are ordered by ID
		raise(fmt.Sprint(i), after(time.Duration(i/2)*time.Second))
	}
	first := must(s.PageAlerts(t.Context(), federation.AlertQuery{Limit: 3}))(t)
	equal(t, "first page", []bool{first.Newer, first.Older}, []bool{false, true})
	raise("new", after(time.Minute))
	second := federation.AlertQuery{Limit: 3, After: federation.CursorOf(first.Items[2])}
	equal(t, "second page after a new alert", titlesOf(t, s, second), []string{"3", "2", "1"})
	last := must(s.PageAlerts(t.Context(), federation.AlertQuery{Limit: 3, After: federation.CursorOf(must(s.PageAlerts(t.Context(), second))(t).Items[2])}))(t)
	equal(t, "last page", []bool{last.Newer, last.Older, len(last.Items) == 1}, []bool{true, false, true})
	equal(t, "previous page", titlesOf(t, s, federation.AlertQuery{Limit: 3, Before: federation.CursorOf(last.Items[0])}), []string{"3", "2", "1"})
	equal(t, "alerts that are newer than the first page", titlesOf(t, s, federation.AlertQuery{Limit: 3, Before: federation.CursorOf(first.Items[0])}), []string{"new"})
	if first.Items[0].RawLog != "" {
		t.Error("a page has raw logs")
	}
}

func queueSearchMatchesTitlesAndIOCs(t *testing.T, f fixture) {
	s := f.migrated(t)
	mine := alertOf(t, "100% of Ünknown_hosts", t0)
	mine.MitreTechniques = []string{"T1071.001", "T1071.001"}
	if _, _, err := s.RaiseAlert(t.Context(), mine, nil); err != nil {
		t.Fatal(err)
	}
	theirs := received(t, "7")
	theirs.CreatedAt, theirs.Source = after(time.Hour), "federation:site-b"
	theirs.IOCs = []federation.IOC{{Type: federation.Domain, Value: "c2.evil.example"}}
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	both := []string{"beacon 7", mine.Title}
	for name, c := range map[string]struct {
		query federation.AlertQuery
		want  []string
	}{
		"all":                         {federation.AlertQuery{}, both},
		"part of a title, other case": {federation.AlertQuery{Text: " UNKNOWN_H "}, nil}, // only the letters a to z match in any case
		"part of a title, same case":  {federation.AlertQuery{Text: "nknown_h"}, both[1:]},
		"a percent sign":              {federation.AlertQuery{Text: "0% o"}, both[1:]},
		"an underscore":               {federation.AlertQuery{Text: "f_"}, nil},
		"the beginning of an IOC":     {federation.AlertQuery{Text: "C2.evil"}, both[:1]},
		"the middle of an IOC":        {federation.AlertQuery{Text: "evil"}, nil},
		"words apart in a title":      {federation.AlertQuery{Text: "nknown_hosts 100%"}, both[1:]},
		"the ID of an alert":          {federation.AlertQuery{Text: mine.ID}, both[1:]},
		"a defanged IOC":              {federation.AlertQuery{Text: "c2[.]evil"}, both[:1]},
		"a technique":                 {federation.AlertQuery{Text: "t1071"}, both[1:]},
		"local":                       {federation.AlertQuery{Origin: federation.OriginLocal}, both[1:]},
		"peers":                       {federation.AlertQuery{Origin: federation.OriginPeers}, both[:1]},
		"a peer":                      {federation.AlertQuery{Origin: "site:site-b"}, both[:1]},
		"another peer":                {federation.AlertQuery{Origin: "site:site-c"}, nil},
		"a severity":                  {federation.AlertQuery{Severity: federation.Critical}, both[:1]},
		"a time":                      {federation.AlertQuery{Since: t0, Until: after(time.Hour)}, both[1:]},
	} {
		equal(t, name, titlesOf(t, s, c.query), c.want)
	}
	iocs := federation.IOCInput{Items: []federation.IOC{{Type: federation.Domain, Value: "new.example"}}}
	must(s.UpdateAlert(t.Context(), "", mine.ID, federation.AlertPatch{IOCs: &iocs}, after(time.Minute), nil))(t)
	equal(t, "an IOC that was removed", titlesOf(t, s, federation.AlertQuery{Text: "203.0"}), []string(nil))
	equal(t, "an IOC that was added", titlesOf(t, s, federation.AlertQuery{Text: "new.ex"}), both[1:])
}

// All pages of a limited search together must contain the same alerts as a search without a limit.
func searchStopsAtItsLimit(t *testing.T, f fixture) {
	s := f.migrated(t)
	var as []federation.Alert
	for i := range 120 {
		a := received(t, fmt.Sprint(i))
		a.ID, a.CreatedAt = fmt.Sprintf("a-%03d", i), after(time.Duration(i/3)*time.Minute) // three alerts per minute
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
	must(s.ReceiveAlerts(t.Context(), as, nil))(t)
	everything := s.db.searchLimits
	queries := map[string]federation.AlertQuery{
		"a text": {Text: "needle"}, "a text without matches": {Text: "haystack"}, "marks of all alerts": {Text: "t1071"}, "a text and a condition": {Text: "needle", Severity: federation.Severities()[2]},
		"marks of all alerts and a condition": {Text: "T1071", Status: federation.AlertStatuses()[1]}, "two conditions": {Severity: federation.Severities()[1], Status: federation.AlertStatuses()[0]},
		"conditions that exclude each other": {Severity: federation.Critical, Origin: federation.OriginLocal}, "a period": {Text: "needle", Since: after(10 * time.Minute), Until: after(30 * time.Minute)},
	}
	for name, q := range queries {
		q.Limit = 4
		for _, back := range []bool{false, true} {
			ends := federation.Cursor{At: after(-time.Hour), ID: "a"}
			pages := func(r searchLimits) (found []string, requests int) {
				s.db.searchLimits = r
				seen := map[string]bool{}
				for q, more := q, true; more; requests++ {
					if back && requests == 0 {
						q.Before = ends
					}
					page := must(s.PageAlerts(t.Context(), q))(t)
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
			got, requests := pages(searchLimits{titles: 13, rows: 7, marks: 5, common: 10})
			equal(t, fmt.Sprintf("%s, back %t", name, back), got, want)
			if len(want) == 0 && requests == 1 && name != "conditions that exclude each other" {
				t.Errorf("%s: one request has examined all alerts", name)
			}
			s.db.searchLimits = everything
		}
	}
	s.db.searchLimits = searchLimits{titles: 13, rows: 7, marks: 5}
	page := must(s.PageAlerts(t.Context(), federation.AlertQuery{Text: "needle-", Limit: 10}))(t)
	rarer := federation.AlertQuery{Severity: federation.Severities()[1], Status: federation.AlertStatuses()[0], Limit: 10}
	equal(t, "the search follows the more selective condition", must(s.PageAlerts(t.Context(), rarer))(t).LookedTo, federation.CursorOf(as[100])) // the seventh alert of this severity; the status is more common
	equal(t, "the search for IOCs reaches further than that for titles", []bool{len(page.Items) == 4, page.LookedTo == federation.CursorOf(as[120-13])}, []bool{true, true})
}

func campaignsNeedSeveralSites(t *testing.T, f fixture) {
	s := f.migrated(t)
	shared := []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}
	for i := range 3 { // the domain occurs at one site only, so it is no campaign
		a := alertOf(t, fmt.Sprint("mine ", i), after(time.Duration(i)*time.Minute))
		a.IOCs = append(slices.Clone(shared[:min(i, 1)]), federation.IOC{Type: federation.Domain, Value: "only.here.example"})
		a.MitreTechniques = []string{"T1071"}
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	theirs := received(t, "7")
	theirs.CreatedAt, theirs.IOCs, theirs.MitreTechniques = after(time.Hour), shared, []string{"T1071", "T9999"}
	must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	got := must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, t0))(t)
	equal(t, "campaigns", got.Items, []federation.Campaign{
		{Kind: "ip", Value: "203.0.113.7", Sites: []federation.SiteID{"", "site-b"}, Alerts: 3, First: after(time.Minute), Last: after(time.Hour), Severity: federation.Critical},
		{Kind: federation.Technique, Value: "T1071", Sites: []federation.SiteID{"", "site-b"}, Alerts: 4, First: t0, Last: after(time.Hour)},
	})
	s.db.searchLimits.common = 4 // of 9 marks: those of the peer's alert, and some of the last local one
	got = must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, t0))(t)
	equal(t, "among the newest marks", []any{got.Items, got.Since}, []any{[]federation.Campaign(nil), after(2*time.Minute + time.Microsecond)})
	s.db.searchLimits.common = 6
	got = must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, t0))(t)
	equal(t, "among more marks", []any{len(got.Items), got.Since}, []any{2, after(time.Minute + time.Microsecond)})
	if got := must(s.Campaigns(t.Context(), federation.CampaignQuery{Limit: 5}, after(30*time.Minute)))(t); len(got.Items) != 0 {
		t.Errorf("a period with alerts of one site: %v", got)
	}
}

// BenchmarkQueuePage reads a page of a queue of 100,000 alerts.
func BenchmarkQueuePage(b *testing.B) {
	s, err := Open(b.Context(), "sqlite:"+filepath.Join(b.TempDir(), "site.db"))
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
				Version: federation.SharedAlertVersion, OriginSite: federation.SiteID(fmt.Sprintf("site-%d", n%9)), OriginName: "S", OriginID: fmt.Sprint(n), RaisedAt: t0,
				NewAlert: federation.NewAlert{Title: fmt.Sprintf("Beacon number %d to a known host", n), Severity: federation.Severities()[n%5], Source: "edr", Description: "Regular connections.",
					IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255)}}}, MitreTechniques: []string{"T1071.001"}},
			}.Received(fmt.Sprintf("alert-%06d", n), after(time.Duration(n)*time.Second))
		}
		if _, err := s.ReceiveAlerts(b.Context(), as, nil); err != nil {
			b.Fatal(err)
		}
	}
	middle := federation.Cursor{At: after(50_000 * time.Second), ID: "alert-050000"}
	for name, q := range map[string]federation.AlertQuery{
		"newest": {}, "from the middle": {After: middle}, "severity": {Severity: federation.High}, "peer": {Origin: "site:site-3"},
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
			if _, err := s.Campaigns(b.Context(), federation.CampaignQuery{Limit: 5}, after(100_000*time.Second-24*time.Hour)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
