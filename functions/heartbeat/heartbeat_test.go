package heartbeat_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/functions/heartbeat"
	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const own, peer federation.SiteID = "site-a", "site-b"

// interval is so long that the schedule publishes only the first gossip. The tests request the others.
const interval = time.Hour

// thresholds are so long that no link becomes degraded.
var heartbeatThresholds = federation.Thresholds{Degraded: 1e4 * interval, Down: 2e4 * interval}

// heartbeatSite is a site that runs heartbeat, with a clock that the test sets.
type heartbeatSite struct {
	testing.TB
	path      string // of the database
	store     *store.Store
	bus       *function.Bus
	published *nats.Subscription // the gossip of the site
	clock     atomic.Int64       // nanoseconds since 1970
}

func startHeartbeat(t testing.TB) *heartbeatSite {
	t.Helper()
	return startHeartbeatEvery(t, interval)
}

func startHeartbeatEvery(t testing.TB, interval time.Duration) *heartbeatSite {
	t.Helper()
	server := natstest.Start(t, own)
	path := filepath.Join(t.TempDir(), "site.db")
	s := &heartbeatSite{TB: t, path: path, store: storetest.OpenAt(t, path), bus: natstest.Bus(t, server, own, "heartbeat")}
	s.clock.Store(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC).UnixNano())
	peer := natstest.Bus(t, server, own, "test").Conn()
	var err error
	if s.published, err = peer.SubscribeSync(subject.Health(own)); err != nil {
		t.Fatal(err)
	}
	if err := peer.FlushTimeout(natstest.Limit); err != nil { // the first gossip uses another connection
		t.Fatal(err)
	}
	gate := federation.Gate{MinSeverity: federation.High}
	natstest.Run(t, s.bus,
		heartbeat.New(heartbeat.Config{Interval: interval, Thresholds: heartbeatThresholds, Gate: gate},
			true, []string{"heartbeat"}, s.store, s.bus, s.now))
	if _, err := s.published.NextMsg(natstest.Limit); err != nil { // a new schedule ticks immediately
		t.Fatal(err)
	}
	return s
}

func (s *heartbeatSite) now() time.Time { return time.Unix(0, s.clock.Load()) }

// nextGossip advances the clock and returns the gossip of that time, and its size in bytes.
func (s *heartbeatSite) nextGossip(after time.Duration) (g federation.Gossip, size int) {
	s.Helper()
	s.clock.Add(int64(after))
	if err := extrabeat.Ask(s.bus, extrabeat.Now, extrabeat.ToAll); err != nil {
		s.Fatal(err)
	}
	msg, err := s.published.NextMsg(natstest.Limit)
	if err != nil {
		s.Fatal(err)
	}
	if err := json.Unmarshal(msg.Data, &g); err != nil {
		s.Fatal(err)
	}
	if err := g.Validate(); err != nil {
		s.Fatal(err)
	}
	return g, msg.Size() - len(msg.Subject) // payload and headers
}

// skip publishes n gossips.
func (s *heartbeatSite) skip(n int) {
	s.Helper()
	for range n {
		s.nextGossip(interval)
	}
}

// peerGossip returns gossip of a peer that stores the views it receives, with its views of its links.
func peerGossip(i int, sentAt time.Time, views ...federation.LinkView) federation.Gossip {
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: storetest.NumberedSite(i), SiteName: "Peer",
		Tier: federation.Secondary, SentAt: sentAt, IntervalSeconds: 15, LinksSince: sentAt, Links: views,
		Reach: &federation.Reach{},
	}
}

func (s *heartbeatSite) receive(gossips []federation.Gossip) {
	s.Helper()
	for batch := range slices.Chunk(gossips, 500) {
		if _, err := s.store.RecordGossips(s.Context(), own, batch, batch[0].SentAt, heartbeatThresholds); err != nil {
			s.Fatal(err)
		}
	}
}

// addPeers makes the site receive gossip from n peers, each with its view of the link to this site.
func (s *heartbeatSite) addPeers(n int) {
	s.Helper()
	now := s.now()
	gossips := make([]federation.Gossip, n)
	for i := range gossips {
		gossips[i] = peerGossip(i, now, federation.LinkView{Peer: own, Status: federation.Healthy, At: now})
	}
	s.receive(gossips)
}

// measure records an echo for each of n links. The links have round trips of 5 to 100 ms, which vary by 10 %.
func (s *heartbeatSite) measure(n int) {
	s.Helper()
	now := s.now()
	echoes := map[string]federation.Echo{}
	for i := range n {
		ms := float64(5+i%96) * (0.9 + 0.2*rand.Float64())
		echoes[federation.LinkID(own, storetest.NumberedSite(i))] = federation.Echo{
			At: now, Outcome: federation.Answered, Trip: time.Duration(ms * float64(time.Millisecond)), PeerAt: now,
		}
	}
	if _, err := s.store.RecordEchoes(s.Context(), own, echoes, now, heartbeatThresholds); err != nil {
		s.Fatal(err)
	}
}

func TestGossipSizeDoesNotDependOnPeersIfNoLinkChanges(t *testing.T) {
	t.Parallel()
	sizes := map[int]int{}
	for _, peers := range []int{10, 300} {
		s := startHeartbeat(t)
		s.addPeers(peers)
		s.measure(peers)
		if g, _ := s.nextGossip(interval); len(g.Links) != peers {
			t.Errorf("the first gossip has %d of %d links", len(g.Links), peers)
		}
		for range 5 {
			s.measure(peers)
			s.nextGossip(interval)
		}
		s.measure(peers)
		g, size := s.nextGossip(interval)
		if len(g.Links) != 1 || len(g.Lacks) != 0 {
			t.Errorf("without changes, gossip has %d of %d links and requests %d views, want one link in turn",
				len(g.Links), peers, len(g.Lacks))
		}
		sizes[peers] = size
	}
	if diff := sizes[300] - sizes[10]; diff < -50 || diff > 50 {
		t.Errorf("gossip has %d bytes with 10 peers and %d with 300", sizes[10], sizes[300])
	}
}

func TestGossipContainsEachLinkInTurn(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	const peers = 7
	s.addPeers(peers)
	s.skip(6)
	count := map[federation.SiteID]int{}
	for range peers {
		g, _ := s.nextGossip(interval)
		for _, v := range g.Links {
			count[v.Peer]++
		}
	}
	if len(count) != peers {
		t.Errorf("%d gossips contain the links %v", peers, count)
	}
}

func TestLinksAboveTheLimitFollowInTheNextGossip(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	const peers = federation.MaxGossipLinks + 30
	s.addPeers(peers)
	sent := map[federation.SiteID]bool{}
	for i, want := range []int{federation.MaxGossipLinks, peers} {
		g, _ := s.nextGossip(interval)
		if len(g.Links) != federation.MaxGossipLinks {
			t.Errorf("gossip %d has %d links, want %d", i, len(g.Links), federation.MaxGossipLinks)
		}
		for _, v := range g.Links {
			sent[v.Peer] = true
		}
		if len(sent) != want {
			t.Errorf("after gossip %d, %d links were sent, want %d", i, len(sent), want)
		}
	}
}

func TestClockChangeSendsAllLinksAgain(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]time.Duration{"back": -100 * interval, "forward": 100 * interval} {
		s := startHeartbeat(t)
		const peers = 5
		s.addPeers(peers)
		s.skip(6)
		if g, _ := s.nextGossip(change); len(g.Links) != peers {
			t.Errorf("clock set %s: the next gossip has %d of %d links", name, len(g.Links), peers)
		}
		s.skip(5)
		if g, _ := s.nextGossip(interval); len(g.Links) != 1 {
			t.Errorf("clock set %s: a later gossip has %d links, want 1", name, len(g.Links))
		}
	}
}

func TestGossipRequestsMissingLinkViews(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	const peers = federation.MaxLacks + 20
	s.addPeers(peers)
	var withoutViews []federation.Gossip
	for i := range peers {
		withoutViews = append(withoutViews, peerGossip(i, s.now().Add(time.Second)))
	}
	s.receive(withoutViews[:1])
	if g, _ := s.nextGossip(interval); !slices.Equal(g.Lacks, []federation.SiteID{storetest.NumberedSite(0)}) {
		t.Errorf("one view is missing: gossip requests %v", g.Lacks)
	}
	s.receive(withoutViews[1:])
	if g, _ := s.nextGossip(interval); len(g.Lacks) != federation.MaxLacks {
		t.Errorf("%d views are missing: gossip requests %d, want %d", peers, len(g.Lacks), federation.MaxLacks)
	}
}

// Peers reject gossip that lists too many sites.
func TestGossipListsLimitedNumberOfSitesWithForwardedAlerts(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	for i := range federation.MaxPassesFor + 1 {
		if err := s.store.SetForwarding(t.Context(), storetest.NumberedSite(i), true, s.now()); err != nil {
			t.Fatal(err)
		}
	}
	g, _ := s.nextGossip(interval)
	if len(g.PassesFor) != federation.MaxPassesFor || g.PassesFor[0] != storetest.NumberedSite(0) {
		t.Errorf("gossip lists %d sites, want %d", len(g.PassesFor), federation.MaxPassesFor)
	}
}

// BenchmarkGossipAtRest reports the size of the gossip while all links are measured and none changes, and the traffic
// in a mesh in which every site sends such gossip to all others every 15 s.
func BenchmarkGossipAtRest(b *testing.B) {
	const meshInterval = 15 * time.Second
	for _, sites := range []int{10, 50, 200, 1000} {
		b.Run(fmt.Sprintf("sites=%d", sites), func(b *testing.B) {
			s := startHeartbeat(b)
			s.addPeers(sites - 1)
			for range 6 {
				s.measure(sites - 1)
				s.nextGossip(interval)
			}
			bytes, gossips, links := 0, 0, 0
			for b.Loop() {
				s.measure(sites - 1)
				g, size := s.nextGossip(interval)
				bytes, gossips, links = bytes+size, gossips+1, links+len(g.Links)
			}
			average := float64(bytes) / float64(gossips)
			b.ReportMetric(average, "B/gossip")
			b.ReportMetric(float64(links)/float64(gossips), "links/gossip")
			b.ReportMetric(average*float64(sites*(sites-1))/meshInterval.Seconds(), "mesh-B/s")
		})
	}
}

func TestSecondExtraHeartbeatWaitsInLargeMesh(t *testing.T) {
	t.Parallel()
	const peers = 20
	s := startHeartbeat(t)
	s.addPeers(peers)
	started := time.Now()
	s.nextGossip(0)
	s.nextGossip(0)
	if elapsed := time.Since(started); elapsed < pace.Pause(peers) {
		t.Errorf("two extra heartbeats took %s, want at least %s", elapsed, pace.Pause(peers))
	}
}

func TestChangeOfPeerCausesHeartbeatLaterAmongMorePeers(t *testing.T) {
	t.Parallel()
	for peers, want := range map[int]bool{1: true, 12: true, 30: false} {
		t.Run(strconv.Itoa(peers), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				s := startHeartbeat(t)
				s.addPeers(peers)
				if err := extrabeat.Ask(s.bus, extrabeat.Spread, extrabeat.ToAll); err != nil {
					t.Fatal(err)
				}
				if _, err := s.published.NextMsg(10 * time.Second); (err == nil) != want {
					t.Errorf("%d peers: got %v, want a heartbeat: %t", peers, err, want)
				}
			})
		})
	}
}

func TestExtraHeartbeatDoesNotOvertakeScheduledOne(t *testing.T) {
	t.Parallel()
	server := natstest.Start(t, own)
	bus, peer := natstest.Bus(t, server, own, "heartbeat"), natstest.Bus(t, server, own, "test").Conn()
	published, err := peer.SubscribeSync(subject.Health(own))
	if err := errors.Join(err, peer.FlushTimeout(natstest.Limit)); err != nil {
		t.Fatal(err)
	}
	var readings atomic.Int64
	resume := make(chan struct{})
	now := func() time.Time {
		n := readings.Add(1)
		if n == 1 { // the scheduled heartbeat stalls after it has read the clock
			<-resume
		}
		return time.Date(2026, 3, 1, 12, 0, int(n), 0, time.UTC)
	}
	natstest.Run(t, bus, heartbeat.New(heartbeat.Config{Interval: interval, Thresholds: heartbeatThresholds, Gate: federation.Gate{MinSeverity: federation.High}},
		true, nil, storetest.Open(t), bus, now))
	natstest.Eventually(t, "the scheduled heartbeat has begun", func() bool { return readings.Load() > 0 })
	time.AfterFunc(300*time.Millisecond, func() { close(resume) }) // the chance to overtake
	if err := extrabeat.Ask(bus, extrabeat.Now, extrabeat.ToAll); err != nil {
		t.Fatal(err)
	}
	var last federation.Gossip
	for range 2 {
		msg, err := published.NextMsg(natstest.Limit)
		if err != nil {
			t.Fatal(err)
		}
		var g federation.Gossip
		if err := json.Unmarshal(msg.Data, &g); err != nil {
			t.Fatal(err)
		}
		if g.Number <= last.Number || !g.SentAt.After(last.SentAt) {
			t.Errorf("heartbeat %d of %s follows heartbeat %d of %s", g.Number, g.SentAt, last.Number, last.SentAt)
		}
		last = g
	}
}

func TestChangedLatenciesOfManyLinksAreSpreadOverHeartbeats(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	const peers = 12
	measure := func(trip time.Duration) {
		echoes := map[string]federation.Echo{}
		for i := range peers {
			echoes[federation.LinkID(own, storetest.NumberedSite(i))] = federation.Echo{
				At: s.now(), Outcome: federation.Answered, Trip: trip, PeerAt: s.now(),
			}
		}
		if _, err := s.store.RecordEchoes(t.Context(), own, echoes, s.now(), heartbeatThresholds); err != nil {
			t.Fatal(err)
		}
	}
	s.addPeers(peers)
	for range 6 {
		measure(10 * time.Millisecond)
		s.skip(1)
	}
	for range 20 {
		s.clock.Add(int64(time.Second))
		measure(100 * time.Millisecond)
	}
	if g, _ := s.nextGossip(time.Second); len(g.Links) < 2 || len(g.Links) > 3 {
		t.Errorf("the gossip has %d of %d links, want two changed ones and at most one in turn", len(g.Links), peers)
	}
}

func TestHeartbeatHasNoStatementIfSiteIsRevoked(t *testing.T) {
	t.Parallel()
	s := startHeartbeat(t)
	s.addPeers(2)
	if g, _ := s.nextGossip(0); g.Statement == nil {
		t.Fatal("the heartbeat lacks the new statement")
	}
	roster := meshdb.Roster{ID: "one", Number: 1, Revoked: []federation.SiteID{storetest.NumberedSite(0)}}
	if err := s.store.ReplaceRoster(t.Context(), "", roster, s.now()); err != nil {
		t.Fatal(err)
	}
	if g, _ := s.nextGossip(0); g.Statement != nil {
		t.Error("the revoked site can read the statement")
	}
}
