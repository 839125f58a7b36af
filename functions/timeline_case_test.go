package functions_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/timeline"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// timelineSite is site-a with the function timeline. It knows site-b and site-c.
type timelineSite struct {
	*testing.T
	store *store.Store
	bus   *function.Bus
}

func startTimeline(t *testing.T) timelineSite {
	t.Helper()
	server, st := natstest.Start(t, own), storetest.Open(t)
	for _, peer := range []federation.SiteID{"site-b", "site-c"} {
		storetest.AddPeer(t, st, own, peer, time.Now())
	}
	if _, err := st.RecordLogPositions(t.Context(), map[federation.SiteID]int64{"site-b": 0, "site-c": 0}); err != nil {
		t.Fatal(err)
	}
	bus := natstest.Bus(t, server, own, "timeline")
	natstest.Run(t, bus, timeline.New(timeline.Config{}, st, bus, slog.New(slog.NewTextHandler(t.Output(), nil)), time.Now))
	return timelineSite{t, st, natstest.Bus(t, server, own, "test")}
}

// raise stores an alert with the given label and returns its ID.
func (s timelineSite) raise(id string, label federation.TLP) string {
	s.Helper()
	a := federation.NewAlert{Title: "Beacon", Source: "suricata", Severity: federation.High, TLP: label}.Alert(id, time.Now())
	if _, _, err := s.store.RaiseAlert(s.Context(), a, nil); err != nil {
		s.Fatal(err)
	}
	return id
}

func (s timelineSite) open(n ask.NewCase) federation.Case {
	s.Helper()
	c, err := function.Ask(s.Context(), s.bus, own, ask.OpenCase, n)
	if err != nil {
		s.Fatal(err)
	}
	return c
}

func (s timelineSite) add(id string, in ask.CaseInput) (federation.Case, error) {
	return function.Ask(s.Context(), s.bus, own, ask.AppendToCase, ask.NewCaseEntry{CaseID: id, Input: in})
}

func (s timelineSite) mustAdd(id string, in ask.CaseInput) federation.Case {
	s.Helper()
	c, err := s.add(id, in)
	if err != nil {
		s.Fatal(err)
	}
	return c
}

func TestCaseIsOpenedFromAlerts(t *testing.T) {
	s := startTimeline(t)
	n := ask.NewCase{
		ID: "0195512A-F400-7000-8000-000000000001", Title: " Beacon on ws-1 ", Alerts: []string{s.raise("alert-1", federation.TLPGreen)},
		Sites: []federation.SiteID{"site-b", own},
	}
	entry := access.Entry{ID: "request", At: time.Now(), Who: "key", Action: "POST /api/v1/cases", Target: "/api/v1/cases", Result: http.StatusCreated}
	ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(entry))
	c, err := function.Ask(ctx, s.bus, own, ask.OpenCase, n)
	if err != nil {
		t.Fatal(err)
	}
	if c.Title != "Beacon on ws-1" || c.Severity != federation.High || c.TLP != federation.TLPGreen || c.Owner != own || len(c.Sites) != 2 ||
		len(c.Alerts) != 1 || c.Alerts[0].Copy == nil || c.Alerts[0].Copy.Title != "Beacon" {
		t.Errorf("got %+v", c)
	}
	if again := s.open(n); again.ID != c.ID {
		t.Errorf("a second request opened the case %s, not %s", again.ID, c.ID)
	}
	list, err := function.Ask(t.Context(), s.bus, own, ask.Cases, ask.CaseQuery{Alert: "alert-1"})
	if err != nil || list.Total != 1 || list.Items[0].ID != c.ID {
		t.Errorf("the cases with the alert are %+v, %v", list, err)
	}
	page, err := function.Ask(t.Context(), s.bus, own, ask.CaseTimeline, ask.CaseTimelineQuery{CaseID: ask.CaseID{ID: n.ID}})
	if err != nil || len(page.Items) != 3 || page.Items[0].Kind != federation.EntryOpened || !page.Items[0].SignatureVerified {
		t.Errorf("the timeline is %+v, %v", page, err)
	}
	log, err := s.store.Audit(t.Context(), 0, 10)
	if err != nil || len(log) != 1 || log[0].Target != "/api/v1/cases/"+c.ID {
		t.Errorf("the audit log is %+v, %v", log, err)
	}
}

func TestClosedCaseStillHasItsOpenTasks(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon"}).ID
	c := s.mustAdd(id, ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: "collect the memory image"}})
	done := c.Tasks[0].TaskBody
	done.Done = true
	s.mustAdd(id, ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Text: "inform the owner"}})
	s.mustAdd(id, ask.CaseInput{Kind: federation.EntryTask, Task: &done})
	c = s.mustAdd(id, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}})
	if !c.Closed || len(c.Tasks) != 2 || c.OpenTasks() != 1 {
		t.Errorf("got %+v", c)
	}
	s.mustAdd(id, ask.CaseInput{Kind: federation.EntryNote, Text: "the report is in the wiki"})
	if c = s.mustAdd(id, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(false)}}); c.Closed {
		t.Error("the case was not opened again")
	}
}

func TestEntryThatCaseDoesNotPermitIsRejected(t *testing.T) {
	s := startTimeline(t)
	offer := func(to federation.SiteID) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{To: to, Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "none"}}
	}
	closing := ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}}
	alert := func(id string) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: []string{id}}
	}
	invite := func(site federation.SiteID) ask.CaseInput {
		return ask.CaseInput{Kind: federation.EntryInvited, Site: site}
	}
	s.raise("amber", federation.TLPAmber)
	s.raise("red", federation.TLPRed)
	for name, c := range map[string]struct {
		before []ask.CaseInput
		in     ask.CaseInput
		code   fault.Code
		text   string
	}{
		"restricted alert":          {nil, alert("red"), fault.Conflict, "has the label red and must not leave"},
		"alert with stricter label": {nil, alert("amber"), fault.Conflict, "stricter than the label green"},
		"missing alert":             {nil, alert("none"), fault.NotFound, `alert "none" not found`},
		"unknown site":              {nil, invite("site-x"), fault.Invalid, "use site-b or site-c"},
		"second invitation":         {[]ask.CaseInput{invite("site-b")}, invite("site-b"), fault.Conflict, "site-b already participates"},
		"offer to itself":           {nil, offer(own), fault.Conflict, "site-a owns the case already"},
		"second offer":              {[]ask.CaseInput{offer("site-b"), {Kind: federation.EntryWithdrawn}}, offer("site-c"), fault.Conflict, "site-b has not answered the last offer: wait for its answer, or run \"auroramesh sites forget site-b\""},
		"second withdrawal":         {[]ask.CaseInput{offer("site-b"), {Kind: federation.EntryWithdrawn}}, ask.CaseInput{Kind: federation.EntryWithdrawn}, fault.Conflict, "withdrawn already"},
		"withdrawal without offer":  {nil, ask.CaseInput{Kind: federation.EntryWithdrawn}, fault.Conflict, "no open offer"},
		"answer to own offer":       {[]ask.CaseInput{offer("site-b")}, ask.CaseInput{Kind: federation.EntryAccepted}, fault.Conflict, "not offered to site-a"},
		"closing offered case":      {[]ask.CaseInput{offer("site-b")}, closing, fault.Conflict, "withdraw the offer before"},
		"offer of closed case":      {[]ask.CaseInput{closing}, offer("site-b"), fault.Conflict, "the case is closed and accepts only notes: site-a can open it again"},
		"unknown task":              {nil, ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{Task: "0195512a-f400-7000-8000-000000000009", Text: "x"}}, fault.NotFound, "has no task"},
	} {
		id := s.open(ask.NewCase{Title: name, TLP: federation.TLPGreen}).ID
		for _, in := range c.before {
			s.mustAdd(id, in)
		}
		if _, err := s.add(id, c.in); !fault.Is(err, c.code) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: got %v, want %s with %q", name, err, c.code, c.text)
		}
	}
	if _, err := s.add("0195512a-f400-7000-8000-000000000009", closing); !fault.Is(err, fault.NotFound) {
		t.Errorf("unknown case: got %v", err)
	}
}

func TestOfferCanBeRepeatedAfterSiteWasForgotten(t *testing.T) {
	s := startTimeline(t)
	id := s.open(ask.NewCase{Title: "Beacon"}).ID
	offer := federation.OfferBody{To: "site-b", Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "none"}
	s.mustAdd(id, ask.CaseInput{Kind: federation.EntryOffered, Offer: &offer})
	if _, err := s.store.ForgetSite(t.Context(), own, "site-b", time.Now()); err != nil {
		t.Fatal(err)
	}
	offer.To = "site-c"
	c := s.mustAdd(id, ask.CaseInput{Kind: federation.EntryOffered, Offer: &offer})
	if c.Owner != own || c.Offer.To != "site-c" || c.Offer.State != federation.OfferOpen {
		t.Errorf("got %+v", c)
	}
}

func TestCaseEntriesHaveUnknownDeliveryWithoutSiteLog(t *testing.T) {
	s := startTimeline(t)
	c := s.open(ask.NewCase{Title: "Beacon", Alerts: []string{s.raise("1", federation.TLPAmber)}})
	page, err := function.Ask(t.Context(), s.bus, own, ask.CaseTimeline, ask.CaseTimelineQuery{CaseID: ask.CaseID{ID: c.ID}})
	if err != nil || !page.Items[0].PendingUnknown {
		t.Errorf("got %+v, %v", page, err)
	}
}
