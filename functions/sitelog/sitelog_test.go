package sitelog_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/functions/timeline"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// twoSites are site-a and site-b with the functions timeline and sitelog, on one NATS server. Site-a has raised an alert,
// which site-b has too.
type twoSites struct {
	*testing.T
	stores  map[federation.SiteID]*store.Store
	clients map[federation.SiteID]*function.Bus
}

const alertID = "alert-1"

func start(t *testing.T) twoSites {
	t.Helper()
	server := natstest.Start(t, "site-a")
	s := twoSites{t, map[federation.SiteID]*store.Store{}, map[federation.SiteID]*function.Bus{}}
	log, now := slog.New(slog.NewTextHandler(t.Output(), nil)), time.Now()
	for site, peer := range map[federation.SiteID]federation.SiteID{"site-a": "site-b", "site-b": "site-a"} {
		st := storetest.Open(t)
		s.stores[site], s.clients[site] = st, natstest.Bus(t, server, site, "test")
		storetest.AddPeer(t, st, site, peer, now)
		for _, of := range []federation.SiteID{site, peer} {
			if _, err := st.PinKey(t.Context(), site, of, natstest.Key(t, of).Key(), now); err != nil {
				t.Fatal(err)
			}
		}
		bus := natstest.Bus(t, server, site, "timeline")
		natstest.Run(t, bus, timeline.New(timeline.Config{}, st, bus, log, time.Now))
		bus = natstest.Bus(t, server, site, "sitelog")
		natstest.Run(t, bus, sitelog.New(sitelog.Config{Gate: federation.Gate{MinSeverity: federation.High}}, st, bus, prometheus.NewRegistry(), log, time.Now))
	}
	alert := federation.NewAlert{Title: "Beacon", Source: "suricata", Severity: federation.High}.Alert(alertID, now)
	if _, _, err := s.stores["site-a"].RaiseAlert(t.Context(), alert, nil); err != nil {
		t.Fatal(err)
	}
	copied := federation.Share(alert, natstest.Identity("site-a")).Received("copy", now)
	if _, err := s.stores["site-b"].ReceiveAlerts(t.Context(), []federation.Alert{copied}, nil); err != nil {
		t.Fatal(err)
	}
	return s
}

// announce records at a site how long the log of its peer is, as the function healthsink does for a heartbeat.
func (s twoSites) announce(to, of federation.SiteID) {
	s.Helper()
	position, err := s.stores[of].LogPosition(s.Context())
	if err == nil {
		_, err = s.stores[to].RecordLogPositions(s.Context(), map[federation.SiteID]int64{of: position})
	}
	if err == nil {
		err = s.clients[to].Wake(ask.SiteLog)
	}
	if err != nil {
		s.Fatal(err)
	}
}

func (s twoSites) write(site federation.SiteID, id string, n ask.TimelineInput) error {
	_, err := function.Ask(s.Context(), s.clients[site], site, ask.AppendTimeline, ask.NewTimelineEntry{AlertID: id, Input: n})
	return err
}

func (s twoSites) timeline(site federation.SiteID, id string) ask.AlertTimeline {
	s.Helper()
	t, err := function.Ask(s.Context(), s.clients[site], site, ask.Timeline, ask.AlertID{ID: id})
	if err != nil {
		s.Fatal(err)
	}
	return t
}

func TestNoteReachesPeerWithVerifiedSignature(t *testing.T) {
	t.Parallel()
	s := start(t)
	if err := s.write("site-b", "copy", ask.TimelineInput{Kind: federation.EntryNote, Text: "the host is isolated"}); err != nil {
		t.Fatal(err)
	}
	s.announce("site-a", "site-b")
	natstest.Eventually(t, "site-a has the note", func() bool { return len(s.timeline("site-a", alertID).Items) == 1 })
	e := s.timeline("site-a", alertID).Items[0]
	if e.Site != "site-b" || string(e.Body) != `{"text":"the host is isolated"}` || !e.SignatureVerified {
		t.Errorf("got %+v", e)
	}
}

func TestBothOwnersAreShownAfterOutage(t *testing.T) {
	t.Parallel()
	s := start(t)
	for site, id := range map[federation.SiteID]string{"site-a": alertID, "site-b": "copy"} {
		if err := s.write(site, id, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("ana of " + string(site))}); err != nil {
			t.Fatal(err)
		}
	}
	s.announce("site-a", "site-b")
	natstest.Eventually(t, "site-a knows both owners", func() bool { return len(s.timeline("site-a", alertID).Owners) == 2 })

	tom := ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("tom")}
	if err := s.write("site-a", alertID, tom); !fault.Is(err, fault.Conflict) {
		t.Errorf("replacing the owners without confirmation: got %v, want a conflict", err)
	}
	tom.TakeOver = true
	if err := s.write("site-a", alertID, tom); err != nil {
		t.Fatal(err)
	}
	s.announce("site-b", "site-a")
	natstest.Eventually(t, "tom is the only owner at site-b", func() bool {
		owners := s.timeline("site-b", "copy").Owners
		return len(owners) == 1 && owners[0].Person == "tom"
	})
}

func TestSecondRequestWithSameIDAddsNoEntry(t *testing.T) {
	t.Parallel()
	s := start(t)
	n := ask.TimelineInput{Kind: federation.EntryNote, Text: "once", ID: "0195512a-f400-7000-8000-000000000001"}
	for range 2 {
		if err := s.write("site-a", alertID, n); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(s.timeline("site-a", alertID).Items); n != 1 {
		t.Errorf("the timeline has %d entries, want 1", n)
	}
}

func TestOfferedCaseIsAcceptedByPeer(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.announce("site-a", "site-b") // so that site-a knows that site-b has cases
	c, err := function.Ask(t.Context(), s.clients["site-a"], "site-a", ask.OpenCase, ask.NewCase{Title: "Beacon", Alerts: []string{alertID}})
	if err != nil {
		t.Fatal(err)
	}
	add := func(site federation.SiteID, in ask.CaseInput) {
		t.Helper()
		if _, err := function.Ask(t.Context(), s.clients[site], site, ask.AppendToCase, ask.NewCaseEntry{CaseID: c.ID, Input: in}); err != nil {
			t.Fatal(err)
		}
	}
	has := func(site federation.SiteID, ok func(federation.Case) bool) func() bool {
		return func() bool {
			got, err := function.Ask(t.Context(), s.clients[site], site, ask.GetCase, ask.CaseID{ID: c.ID})
			return err == nil && ok(got)
		}
	}
	add("site-a", ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
		To: "site-b", Assessment: "one host", LastAction: "isolated", NextStep: "memory image", Blockers: "none",
	}})
	s.announce("site-b", "site-a")
	natstest.Eventually(t, "site-b has the case with the copy of its alert", has("site-b", func(got federation.Case) bool {
		return got.Offer.State == federation.OfferOpen && got.Alerts[0].Copy.Title == "Beacon"
	}))
	add("site-b", ask.CaseInput{Kind: federation.EntryAccepted})
	s.announce("site-a", "site-b")
	natstest.Eventually(t, "site-b owns the case at site-a", has("site-a", func(got federation.Case) bool { return got.Owner == "site-b" }))
}
