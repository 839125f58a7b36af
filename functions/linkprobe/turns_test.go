package linkprobe

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	turnsOwn, turnsHub = "site-b", "site-a"
	// A round of the tests has three steps.
	turnsRound, turnsStep = 15 * time.Second, 5 * time.Second
)

// siteAtHub is a secondary whose clock and echoes are simulated.
type siteAtHub struct {
	t      *testing.T
	prober prober
	store  *store.Store
	now    time.Time
	peers  []federation.SiteID // behind the hub
	number int64               // of the last heartbeat

	mu       sync.Mutex
	outcomes map[federation.SiteID]federation.EchoOutcome // of the echoes that are not answered
	sent     map[federation.SiteID]int
}

// newSiteAtHub returns a site with n peers behind its hub, after its first two rounds.
func newSiteAtHub(t *testing.T, n int) *siteAtHub {
	t.Helper()
	s := &siteAtHub{t: t, store: storetest.Open(t), outcomes: map[federation.SiteID]federation.EchoOutcome{}}
	// Each round begins with a step.
	s.now = time.Unix(0, 0).Add(120_000_000*turnsRound - federation.Shift(turnsOwn, turnsOwn, turnsRound) + time.Second)
	s.prober = prober{
		relayedInterval: turnsRound, thresholds: federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour},
		store: s.store.MeshTables, routes: s.store.Routes, lastFullRound: new(atomic.Int64), following: new(sync.Mutex),
		bus: natstest.Bus(t, natstest.Start(t, turnsOwn), turnsOwn, "linkprobe"), log: slog.New(slog.DiscardHandler),
		buffer: &buffer{}, links: &slowLinks{}, now: func() time.Time { return s.now },
		isStarved: func() bool { return false },
		echoes:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "echoes"}, []string{"peer", "outcome"}),
	}
	gossips := []federation.Gossip{hubReport(nil)}
	for i := range n {
		s.peers = append(s.peers, storetest.NumberedSite(i))
		gossips = append(gossips, federation.Gossip{SiteID: s.peers[i], Hub: turnsHub})
	}
	_, err := s.store.RecordOwnHeartbeat(t.Context(), natstest.Identity(turnsOwn), s.now)
	s.receive(gossips...)
	if err := errors.Join(err, s.store.SetHub(t.Context(), turnsOwn, turnsHub)); err != nil {
		t.Fatal(err)
	}
	s.run(2 * turnsRound)
	return s
}

func hubReport(unreached map[federation.SiteID]federation.EchoOutcome) federation.Gossip {
	return federation.Gossip{
		SiteID: turnsHub, Roster: &federation.RosterState{}, Reach: &federation.Reach{IsHub: true, Unreached: unreached},
	}
}

// receive stores heartbeats, and gives the links the state of their paths.
func (s *siteAtHub) receive(gossips ...federation.Gossip) {
	s.t.Helper()
	s.number++
	for i, g := range gossips {
		gossips[i].SiteName, gossips[i].SentAt, gossips[i].Number = string(g.SiteID), s.now, s.number
	}
	_, err := s.store.RecordGossips(s.t.Context(), turnsOwn, gossips, s.now, s.prober.thresholds)
	if err := errors.Join(err, s.prober.followHub(s.t.Context())); err != nil {
		s.t.Fatal(err)
	}
}

func (s *siteAtHub) send(_ context.Context, peer federation.SiteID) (federation.Echo, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sent[peer]++
	if outcome := s.outcomes[peer]; outcome != "" {
		return federation.Echo{At: s.now, Outcome: outcome}, true
	}
	return federation.Echo{At: s.now, PeerAt: s.now, Outcome: federation.Answered}, true
}

// run lets time pass, and returns the number of echoes to each peer behind the hub. It fails if the last echo of a
// link becomes too old to describe it.
func (s *siteAtHub) run(d time.Duration) map[federation.SiteID]int {
	s.t.Helper()
	s.sent = map[federation.SiteID]int{}
	for range d / turnsStep {
		s.now = s.now.Add(turnsStep)
		due, place, err := s.prober.due(s.t.Context())
		for err == nil && len(due) > 0 {
			due, err = s.prober.runRound(s.t.Context(), place, due, s.send)
		}
		links, linksErr := s.store.LinksTo(s.t.Context(), turnsOwn, s.peers)
		if err := errors.Join(err, linksErr); err != nil {
			s.t.Fatal(err)
		}
		for _, l := range links {
			every := time.Duration(l.Probe.EverySeconds) * time.Second
			if age := s.now.Sub(l.Probe.At); age > federation.FreshFor(every) {
				s.t.Fatalf("the last echo of %s is %s old, with one every %s", l.ID, age, every)
			}
		}
	}
	delete(s.sent, turnsHub)
	return s.sent
}

// peerAfterTurn runs a round, and returns a peer whose turn it was.
func (s *siteAtHub) peerAfterTurn() federation.SiteID {
	return slices.Min(slices.Collect(maps.Keys(s.run(turnsRound))))
}

func (s *siteAtHub) link(peer federation.SiteID) federation.Link {
	s.t.Helper()
	links, err := s.store.LinksTo(s.t.Context(), turnsOwn, []federation.SiteID{peer})
	if err != nil {
		s.t.Fatal(err)
	}
	return links[0].At(s.now, s.prober.thresholds)
}

func TestHealthyLinksBehindHubTakeTurnsAmongMoreThanTenSites(t *testing.T) {
	t.Parallel()
	for peers, rounds := range map[int]int{8: 1, 9: 2, 48: 6, 68: 7} {
		s, echoes := newSiteAtHub(t, peers), map[federation.SiteID]int{}
		for range 2 * rounds {
			sent := s.run(turnsRound)
			if len(sent) > 16 {
				t.Errorf("%d peers: a round has %d echoes, want about 8", peers, len(sent))
			}
			for peer, n := range sent {
				echoes[peer] += n
			}
		}
		for _, peer := range s.peers {
			if l := s.link(peer); echoes[peer] != 2 || l.Status != federation.Healthy {
				t.Errorf("%d peers: %s is %s after %d echoes in %d rounds, want 2", peers, l.ID, l.Status, echoes[peer], 2*rounds)
			}
		}
	}
}

func TestFaultOfPairIsFoundInItsTurnAndItsLossExpiresSoon(t *testing.T) {
	t.Parallel()
	s := newSiteAtHub(t, 48)
	peer := s.peerAfterTurn()
	s.outcomes[peer] = federation.Lost
	s.run(6 * turnsRound)
	if l := s.link(peer); l.Cause != federation.EchoLost {
		t.Fatalf("the silent link is %s with the cause %q", l.Status, l.Cause)
	}
	clear(s.outcomes)
	s.run(9 * turnsRound)
	if l := s.link(peer); l.Status != federation.Healthy || l.Latency.Loss != 0 {
		t.Errorf("the link is %s with a loss of %v after the fault", l.Status, l.Latency.Loss)
	}
	s.run(7 * turnsRound)
	if l := s.link(peer); l.Probe.EverySeconds != 90 {
		t.Errorf("the link gets an echo every %d s, want 90", l.Probe.EverySeconds)
	}
}

func TestReportOfHubAppliesToLinkThatWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	s := newSiteAtHub(t, 48)
	peer := s.peerAfterTurn()
	s.run(4 * turnsRound)
	s.receive(hubReport(map[federation.SiteID]federation.EchoOutcome{peer: federation.Disconnected}))
	if l := s.link(peer); l.Status != federation.Down {
		t.Errorf("the link is %s, want down", l.Status)
	}
}

func TestLinkDoesNotWaitForItsTurnAfterReason(t *testing.T) {
	t.Parallel()
	for name, reason := range map[string]func(*siteAtHub, federation.SiteID){
		"the peer reports a fault": func(s *siteAtHub, peer federation.SiteID) {
			s.receive(federation.Gossip{SiteID: peer, Hub: turnsHub, Links: []federation.LinkView{
				{Peer: turnsOwn, Status: federation.LinkDegraded, Cause: federation.EchoLost, At: s.now},
			}})
		},
		"the hub misses the peer": func(s *siteAtHub, peer federation.SiteID) {
			s.receive(hubReport(map[federation.SiteID]federation.EchoOutcome{peer: federation.Lost}))
		},
		"the report of the hub has expired": func(s *siteAtHub, peer federation.SiteID) {
			s.prober.thresholds.Degraded = 3 * turnsRound
			s.receive(federation.Gossip{SiteID: peer, Hub: turnsHub})
		},
	} {
		s := newSiteAtHub(t, 48)
		peer := s.peerAfterTurn()
		s.run(turnsStep)
		reason(s, peer)
		if sent := s.run(turnsRound); sent[peer] == 0 {
			t.Errorf("%s: the peer gets no echo within a round", name)
		}
	}
}

func TestFaultOfHubAddsNoEchoesBeforeNextRound(t *testing.T) {
	t.Parallel()
	s := newSiteAtHub(t, 48)
	s.run(3 * turnsRound)
	s.outcomes[turnsHub] = federation.Disconnected
	if sent := s.run(2 * turnsStep); len(sent) > 0 || s.link(s.peers[0]).Status != federation.Down {
		t.Errorf("%d peers got an echo, and a link is %s; want none and down", len(sent), s.link(s.peers[0]).Status)
	}
	clear(s.outcomes)
	if sent := s.run(3 * turnsRound); len(sent) != len(s.peers) {
		t.Errorf("%d peers got an echo after the site has reconnected, want all", len(sent))
	}
}

func TestEchoThatIsLostWithThatToHubDoesNotUseUpTurn(t *testing.T) {
	t.Parallel()
	s := newSiteAtHub(t, 48)
	peer := s.peerAfterTurn()
	s.run(6*turnsRound - turnsStep)
	s.outcomes[peer], s.outcomes[turnsHub] = federation.Lost, federation.Lost
	s.now = s.now.Add(turnsStep)
	due, place, err := s.prober.due(t.Context())
	if err == nil {
		_, err = s.prober.runRound(t.Context(), place, due, s.send) // one lost echo leaves the hub healthy
	}
	if err != nil || due[peer] == 0 {
		t.Fatalf("got %v with the error %v, want the turn of %s", due, err, peer)
	}
	clear(s.outcomes)
	if sent := s.run(turnsRound); sent[peer] != 1 {
		t.Errorf("the peer got %d echoes in the next round, want 1", sent[peer])
	}
}

func TestShortStallOfHubLeavesLinksInTheirTurns(t *testing.T) {
	t.Parallel()
	s := newSiteAtHub(t, 48)
	s.run(turnsStep)
	s.outcomes[turnsHub] = federation.Lost
	echoes := s.run(2 * turnsStep) // with the start of a round
	if l := s.link(turnsHub); l.Status == federation.Healthy {
		t.Fatalf("%s is healthy although its echoes are lost", l.ID)
	}
	clear(s.outcomes)
	for range 3 { // the answers that end the fault
		s.now = s.now.Add(time.Second)
		e := federation.Echo{At: s.now, PeerAt: s.now, Outcome: federation.Answered}
		if _, err := s.prober.record(t.Context(), map[federation.SiteID]federation.Echo{turnsHub: e}); err != nil {
			t.Fatal(err)
		}
	}
	for peer, n := range s.run(5 * turnsRound) {
		echoes[peer] += n
	}
	for _, peer := range s.peers {
		if l := s.link(peer); echoes[peer] != 1 || l.Status != federation.Healthy {
			t.Errorf("%s is %s after %d echoes in one turn, want 1", l.ID, l.Status, echoes[peer])
		}
	}
}
