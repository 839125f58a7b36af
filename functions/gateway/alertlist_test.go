package gateway_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestAlertListAcceptsSearchAndChanges(t *testing.T) {
	s := newSite(t, "127.0.0.1:8000")
	var got ask.AlertFilter
	answers(t, s, ask.ListAlerts, func(f ask.AlertFilter) (ask.List[federation.Alert], error) {
		got = f
		return ask.List[federation.Alert]{}, nil
	})
	page := ask.Page{Limit: ask.DefaultLimit}
	for query, want := range map[string]ask.AlertFilter{
		"q=x&ioc=y&origin=site-b":         {Page: page, Text: "x", IOC: "y", Origin: "site:site-b"},
		"q=beacon&origin=site:site-b":     {Page: page, Text: "beacon", Origin: "site:site-b"},
		"ioc=203.0.113[.]7&severity=high": {Page: page, IOC: "203.0.113[.]7", Severity: federation.High},
		"since=2026-01-31T12:00:00Z":      {Page: page, Since: noon},
		"severity=critical,HIGH,critical": {Page: page, AnyOf: []ask.AlertFilter{
			{Severity: federation.Critical}, {Severity: federation.High},
		}},
		"updated_since=2026-01-31T12:00:00Z": {
			Page: page, Changed: federation.Cursor{At: noon, ID: "0"}, Settled: noon.Add(-10 * time.Second),
		},
		"sort=severity&after=high_1769860800000000_x&fields=id,title": {
			Page: page, Sort: federation.HighestSeverityFirst, Fields: []string{"id", "title"},
			After: federation.Cursor{At: noon, ID: "x", Severity: federation.High},
		},
		"updated_since=1769860800000000_x": {
			Page: page, Changed: federation.Cursor{At: noon, ID: "x"}, Settled: noon.Add(-10 * time.Second),
		},
	} {
		if r := s.do(t, "GET", "/api/v1/alerts?"+query, ""); r.status != 200 {
			t.Errorf("%s: %d %s", query, r.status, r.body)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", query, diff)
		}
	}
	for query, want := range map[string]string{
		"updated_since=yesterday":                    "updated_since",
		"updated_since=2026-01-31T12:00:00Z&q=x":     "updated_since",
		"q=x&skip=50":                                "after with the next",
		"severity=high,loud":                         "loud",
		"sort=colour":                                "one of newest, oldest, severity, updated",
		"sort=oldest&skip=50":                        "after with the next",
		"sort=severity&after=1769860800000000_x":     "the same sort",
		"fields=id,colour":                           "one of id, version, title",
		"fields=":                                    "one of id, version, title",
		"origin=at_home!":                            "local, peers",
		"since=2026-01-31T12:00:00Z&until=yesterday": "until",
	} {
		if r := s.do(t, "GET", "/api/v1/alerts?"+query, ""); r.status != 422 || !strings.Contains(string(r.body), want) {
			t.Errorf("%s: %d %s, want 422 and %q", query, r.status, r.body, want)
		}
	}
}

func TestSingleSitesAndLinksAreReturned(t *testing.T) {
	s := newWholeSite(t)
	for path, want := range map[string]int{
		"/api/v1/sites/" + string(identity.ID): 200, "/api/v1/sites/site-x": 404,
		"/api/v1/links?limit=1": 200, "/api/v1/links/link-site-b-site-a": 200, "/api/v1/links/link-x-y": 404,
	} {
		if r := s.do(t, "GET", path, ""); r.status != want {
			t.Errorf("%s: %d %s, want %d", path, r.status, r.body, want)
		}
	}
}

func TestEventStreamOmitsLowerSeverities(t *testing.T) {
	s := newWholeSite(t)
	c := s.follow(t, "/api/v1/events?min_severity=high")
	for _, severity := range []federation.Severity{federation.Low, federation.High} { // the high one ends the test
		data, err := json.Marshal(federation.Event{Kind: federation.AlertStored, At: noon, Alert: &federation.Alert{ID: string(severity), Severity: severity}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.bus.JetStream().Publish(t.Context(), subject.Event(identity.ID, federation.AlertStored), data); err != nil {
			t.Fatal(err)
		}
	}
	for b := c.next(); ; b = c.next() {
		if strings.Contains(b.data, `"low"`) {
			t.Fatalf("got %s", b.data)
		}
		if strings.Contains(b.data, `"high"`) {
			return
		}
	}
}

func TestPatchAcceptsMergePatch(t *testing.T) {
	s := newWholeSite(t)
	const body = `{"status":"triaged"}`
	if r := s.do(t, "PATCH", "/api/v1/alerts/alert-1", body, "Content-Type", "application/merge-patch+json"); r.status != 200 {
		t.Errorf("%d %s", r.status, r.body)
	}
	if r := s.do(t, "POST", "/api/v1/alerts", body, "Content-Type", "application/merge-patch+json"); r.status != 415 {
		t.Errorf("a POST with a patch: %d, want 415", r.status)
	}
}

func TestAlertListHasOnlyRequestedFields(t *testing.T) {
	s := newSite(t, "127.0.0.1:8000")
	answers(t, s, ask.ListAlerts, func(ask.AlertFilter) (ask.List[federation.Alert], error) {
		items := []federation.Alert{{ID: "1", Title: "<b>", RawLog: "raw"}, {ID: "2", MutedBy: "rule"}}
		return ask.List[federation.Alert]{Items: items, Total: 7, Limit: 2, Next: "1_x"}, nil
	})
	r := s.do(t, "GET", "/api/v1/alerts?limit=2&fields=title,id,muted_by", "")
	got := decode[object](t, r)
	want := object{
		"items": []any{object{"id": "1", "title": "<b>"}, object{"id": "2", "title": "", "muted_by": "rule"}},
		"total": 7.0, "skip": 0.0, "limit": 2.0, "next": "1_x",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if whole := s.do(t, "GET", "/api/v1/alerts", ""); !strings.Contains(string(whole.body), `"raw_log":"raw"`) {
		t.Errorf("without fields: %s", whole.body)
	}
}
