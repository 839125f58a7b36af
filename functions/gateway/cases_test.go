package gateway_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const caseID = "0195512a-f400-7000-8000-000000000001"

// answerCases answers the requests about cases. There is one case, whose timeline has one entry per page.
func answerCases(t *testing.T, s *site) {
	t.Helper()
	entry := func(id string, order int64, kind federation.EntryKind, body string) ask.TimelineEntry {
		return ask.TimelineEntry{Entry: federation.Entry{
			ID: id, Site: identity.ID, Kind: kind, About: federation.AboutCase(caseID), Order: order, At: noon, TLP: federation.TLPAmber, Body: []byte(body),
		}}
	}
	timeline := []ask.TimelineEntry{
		entry(caseID, 1, federation.EntryOpened, `{"title":"Beacons","severity":"high"}`),
		entry(strings.Replace(caseID, "1", "2", 1), 2, federation.EntryInvited, `{"site_id":"site-b"}`),
		entry(strings.Replace(caseID, "1", "3", 1), 3, federation.EntryNote, `{"text":"isolated"}`),
	}
	merged, _ := ask.NewCaseDocument(timeline)
	answers(t, s, ask.Cases, func(q ask.CaseQuery) (ask.List[federation.Case], error) {
		if q.Owner != "" && q.Owner != identity.ID || q.Severity != "" && q.Severity != federation.High {
			return ask.List[federation.Case]{}, q.Validate()
		}
		return ask.List[federation.Case]{Items: []federation.Case{merged.Case}, Total: 1}, q.Validate()
	})
	answers(t, s, ask.CaseTimeline, func(q ask.CaseTimelineQuery) (ask.CaseTimelinePage, error) {
		if q.ID != caseID {
			return ask.CaseTimelinePage{}, fault.New(fault.NotFound, "there is no case %q at this site", q.ID)
		}
		next := 0
		for i, e := range timeline {
			if e.ID == q.After {
				next = i + 1
			}
		}
		return ask.CaseTimelinePage{Items: timeline[next : next+1], More: next < len(timeline)-1}, nil
	})
	answers(t, s, ask.CaseValues, func(ask.CaseID) (federation.CaseValues, error) {
		return federation.CaseValues{
			Items: merged.AllValues(nil), Related: federation.FoundCases{Items: []federation.FoundCase{}},
		}, nil
	})
	answers(t, s, ask.WatchCase, func(ask.CaseWatch) (ask.IndicatorsAdded, error) { return ask.IndicatorsAdded{}, nil })
	answers(t, s, ask.OpenCase, func(n ask.NewCase) (federation.Case, error) { return merged.Case, n.Validate() })
	answers(t, s, admin.CheckOwner, acceptOwner)
	answers(t, s, ask.AppendToCase, func(n ask.NewCaseEntry) (federation.Case, error) { return merged.Case, n.Validate() })
}

func TestCaseHasWholeTimeline(t *testing.T) {
	s := newWholeSite(t)
	got := decode[ask.CaseDocument](t, s.do(t, "GET", "/api/v1/cases/"+caseID, ""))
	if got.Title != "Beacons" || len(got.Entries) != 3 {
		t.Errorf("got %+v", got)
	}
	if diff := cmp.Diff([]federation.SiteID{"site-a", "site-b"}, got.Sites); diff != "" {
		t.Error(diff)
	}
	for _, id := range []string{"x", strings.Replace(caseID, "1", "9", 1)} {
		if got := s.do(t, "GET", "/api/v1/cases/"+id, ""); got.status != http.StatusNotFound {
			t.Errorf("the unknown case %s returns %d: %s", id, got.status, got.body)
		}
	}
}

func TestCasesAreFiltered(t *testing.T) {
	s := newWholeSite(t)
	for query, want := range map[string]int{"": 1, "?owner=site-a&severity=HIGH": 1, "?owner=site-b": 0, "?severity=low": 0} {
		if got := decode[ask.List[federation.Case]](t, s.do(t, "GET", "/api/v1/cases"+query, "")); len(got.Items) != want {
			t.Errorf("%q returns %d cases, want %d", query, len(got.Items), want)
		}
	}
	for _, query := range []string{"?status=new", "?severity=worst", "?site=Site%20A", "?limit=0", "?text=x"} {
		if got := s.do(t, "GET", "/api/v1/cases"+query, ""); got.status != http.StatusUnprocessableEntity {
			t.Errorf("%q returns %d: %s", query, got.status, got.body)
		}
	}
}

func TestOfferWithoutNextStepIsRejected(t *testing.T) {
	s := newWholeSite(t)
	got := s.do(t, "POST", "/api/v1/cases/"+caseID+"/timeline",
		`{"kind":"offered","offer":{"to":"site-b","assessment":"a","last_action":"b","blockers":"c"}}`)
	if got.status != http.StatusUnprocessableEntity || !strings.Contains(string(got.body), `"field":"next_step"`) {
		t.Errorf("got %d: %s", got.status, got.body)
	}
}
