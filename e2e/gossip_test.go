package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/healthsink"
	"github.com/auroramesh/auroramesh/functions/heartbeat"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// gossiping contains sites that send heartbeats when the test requests it, with a clock that the test sets. The
// functions heartbeat and healthsink, the databases and NATS are real. The test sets the state of the links.
type gossiping struct {
	server     *server.Server
	dsn        func(*testing.T) string
	every      time.Duration // long enough that no scheduled heartbeat interferes
	ages       federation.Thresholds
	heartbeats *natsgo.Subscription
	speak      *natsgo.Conn

	mu  sync.Mutex
	now time.Time

	sites map[federation.SiteID]*gossiper
}

// gossiper is a site of [gossiping]. If sink is nil, it does not receive gossip.
type gossiper struct {
	id              federation.SiteID
	dsn             string
	store           *store.Store
	heartbeat, sink *function.Running
}

// eachDatabase runs a test with SQLite and with PostgreSQL.
func eachDatabase(t *testing.T, test func(*testing.T, *gossiping)) {
	t.Parallel()
	for name, dsn := range map[string]func(*testing.T) string{
		"sqlite":   func(t *testing.T) string { return "sqlite:" + filepath.Join(t.TempDir(), "site.db") },
		"postgres": func(t *testing.T) string { return postgrestest.Start(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // the tests mostly wait
			g := &gossiping{
				server: natstest.Start(t, "hub"), dsn: dsn, every: time.Hour,
				ages: federation.Thresholds{Degraded: 3 * time.Hour, Down: 8 * time.Hour},
				now:  time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), sites: map[federation.SiteID]*gossiper{},
			}
			g.speak = natstest.Bus(t, g.server, "hub", "speaker").Conn()
			var err error
			if g.heartbeats, err = natstest.Bus(t, g.server, "hub", "listener").Conn().SubscribeSync(subject.AllHealth); err != nil {
				t.Fatal(err)
			}
			test(t, g)
		})
	}
}

// clock returns a later time with each call, so that heartbeats are ordered.
func (g *gossiping) clock() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now = g.now.Add(time.Millisecond)
	return g.now
}

// pass moves the clock forward.
func (g *gossiping) pass(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now = g.now.Add(d)
}

// join adds sites, each with its own database.
func (g *gossiping) join(t *testing.T, ids ...federation.SiteID) {
	t.Helper()
	for _, id := range ids {
		s := &gossiper{id: id, dsn: g.dsn(t)}
		s.store = open(t, s.dsn)
		g.sites[id] = s
		g.hear(t, id)
		s.heartbeat = g.beating(t, s.store, id)
	}
}

// open opens and migrates a database.
func open(t *testing.T, dsn string) *store.Store {
	t.Helper()
	st, err := store.Open(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // the test has ended
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return st
}

// beating runs a replica of the function heartbeat. It does not announce a shutdown while the healthsink of the site
// runs.
func (g *gossiping) beating(t *testing.T, st *store.Store, id federation.SiteID) *function.Running {
	t.Helper()
	bus := natstest.Bus(t, g.server, id, "heartbeat")
	return runs(t, bus, heartbeat.New(heartbeat.Config{Interval: g.every, Thresholds: g.ages, Gate: federation.Gate{MinSeverity: federation.High}},
		true, []string{"healthsink"}, st, bus, g.clock))
}

// hear starts the healthsink of a site, so that it receives gossip.
func (g *gossiping) hear(t *testing.T, id federation.SiteID) {
	t.Helper()
	bus := natstest.Bus(t, g.server, id, "healthsink")
	g.sites[id].sink = runs(t, bus, healthsink.New("", g.ages, g.sites[id].store, bus, g.clock))
}

// deafen stops the healthsink of a site.
func (g *gossiping) deafen(t *testing.T, id federation.SiteID) {
	t.Helper()
	halt(t, g.sites[id].sink)
	g.sites[id].sink = nil
}

func runs(t *testing.T, bus *function.Bus, f function.Function) *function.Running {
	t.Helper()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})).With("test", t.Name())
	r, err := function.Start(f, bus, function.NewMetrics(prometheus.NewRegistry()), log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { halt(t, r) })
	natstest.Eventually(t, f.Name+" is ready", func() bool { return r.NotReady(t.Context()) == nil })
	return r
}

// halt stops a function.
func halt(t *testing.T, r *function.Running) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	defer cancel()
	if err := r.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// beat makes sites send a heartbeat, waits until all receiving sites have stored it, and returns the heartbeats.
func (g *gossiping) beat(t *testing.T, ids ...federation.SiteID) map[federation.SiteID]federation.Gossip {
	t.Helper()
	after := g.clock()
	for _, id := range ids {
		if err := g.speak.Publish(subject.Nudge(id, ask.Heartbeat), nil); err != nil {
			t.Fatal(err)
		}
	}
	all := map[federation.SiteID]federation.Gossip{}
	for len(all) < len(ids) {
		msg, err := g.heartbeats.NextMsg(natstest.Limit)
		if err != nil {
			t.Fatalf("waiting for %v to gossip: %v", ids, err)
		}
		var heartbeat federation.Gossip
		if err := json.Unmarshal(msg.Data, &heartbeat); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(ids, heartbeat.SiteID) && heartbeat.SentAt.After(after) {
			all[heartbeat.SiteID] = heartbeat
		}
	}
	for _, heartbeat := range all {
		g.taken(t, heartbeat)
	}
	return all
}

// taken waits until all receiving sites have stored a heartbeat.
func (g *gossiping) taken(t *testing.T, heartbeat federation.Gossip) {
	t.Helper()
	for _, s := range g.sites {
		if s.id == heartbeat.SiteID || s.sink == nil {
			continue
		}
		natstest.Eventually(t, fmt.Sprintf("%s has received the heartbeat of %s", s.id, heartbeat.SiteID), func() bool {
			sites, err := s.store.Sites(t.Context(), s.id)
			if err != nil {
				t.Fatal(err)
			}
			return slices.ContainsFunc(sites, func(of federation.Site) bool {
				return of.ID == heartbeat.SiteID &&
					!of.HeartbeatSentAt.Before(heartbeat.SentAt)
			})
		})
	}
}

// round moves the clock forward by one heartbeat interval and calls [gossiping.beat]. The heartbeats are a little late,
// because healthsink would keep punctual ones in its buffer for ten real seconds.
func (g *gossiping) round(t *testing.T, ids ...federation.SiteID) map[federation.SiteID]federation.Gossip {
	t.Helper()
	g.pass(g.every + 5*time.Second)
	return g.beat(t, ids...)
}

// rest runs rounds until recent changes are no longer repeated.
func (g *gossiping) rest(t *testing.T, ids ...federation.SiteID) {
	t.Helper()
	for range 6 {
		g.round(t, ids...)
	}
}

// relay starts or ends relay mode at a site for the link to a peer.
func (g *gossiping) relay(t *testing.T, id, peer federation.SiteID, relayed bool) {
	t.Helper()
	change := func() error {
		return g.sites[id].store.StartRelaying(t.Context(), meshdb.RelayedPeer{Peer: peer, Since: g.clock()})
	}
	if !relayed {
		change = func() error { return g.sites[id].store.StopRelaying(t.Context(), peer) }
	}
	if err := change(); err != nil {
		t.Fatal(err)
	}
}

// peerView returns the view that a peer has of the link, as stored at a site.
func (g *gossiping) peerView(t *testing.T, id, peer federation.SiteID) *federation.LinkView {
	t.Helper()
	links, err := g.sites[id].store.LinksTo(t.Context(), id, []federation.SiteID{peer})
	if err != nil || len(links) != 1 {
		t.Fatalf("%s has %d links to %s: %v", id, len(links), peer, err)
	}
	return links[0].PeerView
}

// sees checks that a site has stored the current view that the peer has of the link.
func (g *gossiping) sees(t *testing.T, what string, id, peer federation.SiteID, relayed bool, last federation.Gossip) {
	t.Helper()
	v := g.peerView(t, id, peer)
	if v == nil || v.Relayed != relayed || v.Status != federation.Healthy || v.At.Before(last.SentAt) {
		t.Errorf("%s: %s has stored the view %+[4]v of %[3]s, want relayed %[5]t at %[6]v", what, id, peer, v, relayed,
			last.SentAt)
	}
}

// names reports whether a heartbeat contains the link to a peer.
func names(g federation.Gossip, peer federation.SiteID) bool {
	return slices.ContainsFunc(g.Links, func(v federation.LinkView) bool { return v.Peer == peer })
}

func TestGossipUpdatesPeersWithoutSendingAllLinks(t *testing.T) {
	eachDatabase(t, func(t *testing.T, g *gossiping) {
		const a, b, c = "site-a", "site-b", "site-c"
		g.join(t, a, b, c)
		g.round(t, a, b, c)
		last := g.round(t, a, b, c)
		for _, pair := range [][2]federation.SiteID{{a, b}, {b, a}, {a, c}, {c, a}, {b, c}, {c, b}} {
			g.sees(t, "all sites are known", pair[0], pair[1], false, last[pair[1]])
		}

		// Without changes, each heartbeat contains one link in turn.
		g.rest(t, a, b, c)
		named := 0
		for range 4 {
			last = g.round(t, a, b, c)
			named += len(last[a].Links)
			g.sees(t, "without changes", b, a, false, last[a])
			g.sees(t, "without changes", c, a, false, last[a])
		}
		if named != 4 {
			t.Errorf("without changes four heartbeats contain %d links", named)
		}

		g.relay(t, a, b, true)
		heartbeat := g.beat(t, a)[a] // as the function that changes a link requests it
		g.sees(t, "after a change", b, a, true, heartbeat)
		g.sees(t, "the unchanged link", c, a, false, heartbeat)

		// A change is repeated, so that a peer can lose a few heartbeats.
		g.deafen(t, b)
		g.relay(t, a, b, false)
		g.beat(t, a)
		g.round(t, a, b, c)
		g.round(t, a, b, c)
		g.hear(t, b)
		heartbeat = g.round(t, a)[a]
		g.sees(t, "after lost heartbeats", b, a, false, heartbeat)
		if !names(heartbeat, b) {
			t.Error("the changed link is not repeated")
		}

		// A site that has missed many heartbeats requests the missing links.
		g.rest(t, a, b, c)
		g.deafen(t, b)
		g.relay(t, a, b, true)
		g.beat(t, a)
		g.rest(t, a, b, c)
		for names(g.round(t, a, b, c)[a], b) { // until the link has just been sent in turn
		}
		for !names(g.round(t, a, b, c)[a], b) {
		}
		g.hear(t, b)
		if heartbeat = g.round(t, a)[a]; names(heartbeat, b) {
			t.Fatal("the heartbeat contains the link without a change")
		}
		if v := g.peerView(t, b, a); v != nil {
			t.Errorf("after many lost heartbeats the stored view is %+v", v)
		}
		if asks := g.beat(t, b)[b]; !slices.Equal(asks.Lacks, []federation.SiteID{a}) {
			t.Errorf("it requests %v", asks.Lacks)
		}
		heartbeat = g.beat(t, a)[a]
		g.sees(t, "after a request", b, a, true, heartbeat)
		if asks := g.beat(t, b)[b]; len(asks.Lacks) != 0 {
			t.Errorf("it still requests %v", asks.Lacks)
		}
	})
}

func TestGossipReportsLinkChangesAfterRestart(t *testing.T) {
	natstest.Long(t)
	eachDatabase(t, func(t *testing.T, g *gossiping) {
		const a, b, c = "site-a", "site-b", "site-c"
		g.join(t, a, b, c)
		g.rest(t, a, b, c)
		restart := func(pause int, relayed bool) {
			halt(t, g.sites[a].heartbeat)
			g.relay(t, a, b, relayed)
			for range pause {
				g.round(t, b, c)
			}
			g.sites[a].heartbeat = g.beating(t, g.sites[a].store, a)
		}
		restart(1, true)
		heartbeat := g.beat(t, a)[a]
		g.sees(t, "after a restart", b, a, true, heartbeat)
		g.sees(t, "after a restart, the link of another", c, a, false, heartbeat)

		g.rest(t, a, b, c)
		restart(31, false)
		heartbeat = g.beat(t, a)[a]
		if len(heartbeat.Links) != 2 {
			t.Errorf("after a long silence the heartbeat contains %d of 2 links", len(heartbeat.Links))
		}
		g.sees(t, "after a long silence", b, a, false, heartbeat)
		g.sees(t, "after a long silence, the link of another", c, a, false, heartbeat)

		// Either of two replicas sends the next heartbeat, and must know the heartbeats of the other one.
		g.beating(t, open(t, g.sites[a].dsn), a)
		g.rest(t, a, b, c)
		g.relay(t, a, b, true)
		g.sees(t, "sent by one of two replicas", b, a, true, g.beat(t, a)[a])
		sent := 0
		for range 10 {
			if last := g.round(t, a, b, c); names(last[a], b) {
				sent++
			}
		}
		if sent < 5 || sent > 7 { // in the first three, and then in every second one
			t.Errorf("ten heartbeats of two replicas contain the changed link %d times, want 5 to 7", sent)
		}
	})
}

func TestGossipReachesNewPeersAndPeersOfReleasedVersion(t *testing.T) {
	natstest.Long(t)
	eachDatabase(t, func(t *testing.T, g *gossiping) {
		const a, b, d, old = "site-a", "site-b", "site-d", "site-old"
		g.join(t, a, b)
		g.rest(t, a, b)
		g.join(t, d)
		g.round(t, d, a, b)
		last := g.round(t, d, a, b)
		for _, peer := range []federation.SiteID{a, b} {
			g.sees(t, "a new peer", d, peer, false, last[peer])
			g.sees(t, "a new peer", peer, d, false, last[d])
		}

		// A site that has lost its database is new, but the others know it.
		g.deafen(t, d)
		halt(t, g.sites[d].heartbeat)
		g.join(t, d)
		for range 3 {
			last = g.round(t, a, b, d)
		}
		g.sees(t, "a peer with a new database", d, a, false, last[a])
		g.sees(t, "a peer with a new database", a, d, false, last[d])

		// A site of the released version always sends all its links, and treats a missing one as unknown.
		send := func(views ...federation.LinkView) {
			t.Helper()
			now := g.clock()
			heartbeat := federation.Gossip{
				Version: federation.GossipVersion, SiteID: old, SiteName: "Old", Tier: federation.Secondary, SentAt: now,
				IntervalSeconds: 3600, Links: views,
			}
			data, err := json.Marshal(heartbeat)
			if err != nil {
				t.Fatal(err)
			}
			if err := g.speak.PublishMsg(function.SignMessage(natstest.Key(t, old), old, subject.Health(old),
				data)); err != nil {
				t.Fatal(err)
			}
			g.taken(t, heartbeat)
		}
		for range 8 {
			send(federation.LinkView{Peer: a, Status: federation.Healthy, At: g.clock()})
			if heartbeat := g.round(t, a, b, d)[a]; !names(heartbeat, old) {
				t.Error("the link to a peer of the released version is missing")
			}
			if v := g.peerView(t, a, old); v == nil || v.Status != federation.Healthy {
				t.Errorf("the stored view is %+v", v)
			}
			if v := g.peerView(t, b, old); v != nil {
				t.Errorf("the view of a link that it does not send is %+v", v)
			}
		}
		for _, id := range []federation.SiteID{a, b, d} {
			if heartbeat := g.beat(t, id)[id]; len(heartbeat.Lacks) != 0 {
				t.Errorf("%s requests links from %v, whose version does not support it", id, heartbeat.Lacks)
			}
		}
	})
}

func TestGossipReportsSilentPeerAsDown(t *testing.T) {
	natstest.Long(t)
	eachDatabase(t, func(t *testing.T, g *gossiping) {
		const a, b, c = "site-a", "site-b", "site-c"
		g.join(t, a, b, c)
		g.rest(t, a, b, c)
		halt(t, g.sites[c].heartbeat)
		g.deafen(t, c)
		for range 9 {
			g.round(t, a, b)
		}
		ageing := func(id federation.SiteID) {
			t.Helper()
			now := g.clock()
			if _, err := g.sites[id].store.DowngradeSilent(t.Context(), id, now, g.ages); err != nil {
				t.Fatal(err)
			}
		}
		ageing(a)
		heartbeat := g.round(t, a)[a]
		i := slices.IndexFunc(heartbeat.Links, func(v federation.LinkView) bool { return v.Peer == c })
		if i < 0 || heartbeat.Links[i].Status != federation.Down {
			t.Errorf("the heartbeat contains the links %+v after one went down", heartbeat.Links)
		}
		g.rest(t, a, b)
		named := 0
		for range 4 {
			last := g.round(t, a, b)
			named += len(last[a].Links)
			g.sees(t, "after a third site was removed", b, a, false, last[a])
		}
		if named != 4 {
			t.Errorf("later four heartbeats contain %d links", named)
		}
	})
}
