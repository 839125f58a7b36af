package linkprobe_test

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/linkprobe"
	conf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

// ages are so long that heartbeats have no effect on the status of a link.
var ages = federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour}

// site is a site with a running linkprobe.
type site struct {
	id    federation.SiteID
	store *store.Store
	reg   *prometheus.Registry
	stop  func()
}

// start runs linkprobe at a site with the given peers, until the test ends or stop is called.
func start(t *testing.T, s *server.Server, own federation.SiteID, peers ...federation.SiteID) site {
	t.Helper()
	st := storetest.Open(t)
	for _, peer := range peers {
		storetest.AddPeer(t, st, own, peer, time.Now())
	}
	return startWith(t, s, own, st, 15*time.Second)
}

func startWith(t *testing.T, s *server.Server, own federation.SiteID, st *store.Store,
	relayedInterval time.Duration) site {
	t.Helper()
	bus, reg, log := natstest.Bus(t, s, own, "linkprobe"), prometheus.NewRegistry(), slog.New(slog.DiscardHandler)
	id := bus.Site()
	id.Exchange = federation.ExchangeHub // matters only if the store has relayed peers
	bus, err := function.NewBus(bus.Conn(), id)
	if err != nil {
		t.Fatal(err)
	}
	bus.SetKeys(natstest.Key(t, own), natstest.Keys{})
	f := linkprobe.New(relayedInterval, ages, st, bus, reg, log, time.Now)
	running, err := function.Start(f, bus, function.NewMetrics(reg), log)
	if err != nil {
		t.Fatal(err)
	}
	stop := func() {
		ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
		defer cancel()
		if err := running.Stop(ctx); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	natstest.Eventually(t, "linkprobe is ready", func() bool { return running.NotReady(t.Context()) == nil })
	return site{own, st, reg, stop}
}

// link returns the link to a peer.
func (s site) link(t *testing.T, peer federation.SiteID) federation.Link {
	t.Helper()
	links, err := s.store.LinksTo(t.Context(), s.id, []federation.SiteID{peer})
	if err != nil || len(links) != 1 {
		t.Fatalf("got %d links to %s with error %v, want 1", len(links), peer, err)
	}
	return links[0]
}

// awaitLink waits until the link to a peer has a status and a cause.
func (s site) awaitLink(t *testing.T, peer federation.SiteID, status federation.LinkStatus, cause federation.Cause) {
	t.Helper()
	natstest.Eventually(t, "the link to "+string(peer)+" is "+string(status)+" "+string(cause), func() bool {
		l := s.link(t, peer)
		return l.Status == status && l.Cause == cause
	})
}

// awaitAllLinks waits until a condition holds for every link.
func (s site) awaitAllLinks(t *testing.T, what string, ok func(federation.Link) bool) {
	t.Helper()
	natstest.Eventually(t, what, func() bool {
		links, err := s.store.Links(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return !slices.ContainsFunc(links, func(l federation.Link) bool { return !ok(l) })
	})
}

// deleteTicks deletes the schedules of site-a, so that linkprobe sends no regular echoes.
func deleteTicks(t *testing.T, bus *function.Bus) {
	t.Helper()
	ticks, err := bus.JetStream().Stream(t.Context(), subject.TickStream("site-a"))
	if err != nil {
		t.Fatal(err)
	}
	if err := ticks.Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// onEcho subscribes to the echoes to a site. "*" stands for all sites.
func onEcho(t *testing.T, s *server.Server, site string, handle nats.MsgHandler) {
	t.Helper()
	nc := natstest.Bus(t, s, "site-a", "peers").Conn()
	if _, err := nc.Subscribe(subject.Echo(federation.SiteID(site)), handle); err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
}

// answer returns a handler that answers echoes.
func answer(t *testing.T) nats.MsgHandler {
	return func(msg *nats.Msg) {
		if err := msg.Respond([]byte(`{"at":"2026-01-31T12:00:00Z"}`)); err != nil {
			t.Error(err)
		}
	}
}

func ignore(*nats.Msg) {}

func TestForbiddenEchoMarksLinkAsRejected(t *testing.T) {
	t.Parallel()
	s := natstest.StartHub(t, conf.DevHub, func(o *server.Options) {
		for _, u := range o.Users {
			if u.Username == o.NoAuthUser {
				u.Permissions = &server.Permissions{
					Publish: &server.SubjectPermission{Deny: []string{subject.Echo("site-b")}},
				}
			}
		}
	})
	start(t, s, "site-a", "site-b").awaitLink(t, "site-b", federation.LinkDegraded, federation.AuthRefused)
}

func TestOverloadedSiteKeepsLinksHealthy(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := startPrimary(t, "")
	other := natstest.Bus(t, s, "site-a", "busy").Conn()
	// The server redirects the echoes to the own site to a subscriber that does not answer.
	account, err := s.LookupAccount("AURORA")
	if err != nil {
		t.Fatal(err)
	}
	if err := account.AddMapping(subject.Echo("site-a"), "unanswered"); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Subscribe("unanswered", ignore); err != nil {
		t.Fatal(err)
	}
	echoes, err := other.SubscribeSync(subject.Echo("site-b"))
	if err != nil {
		t.Fatal(err)
	}
	a := start(t, s, "site-a", "site-b")
	natstest.Eventually(t, "four echoes are sent", func() bool {
		n, _, err := echoes.Pending()
		return err == nil && n >= 4
	})
	if l := a.link(t, "site-b"); l.Status != federation.Healthy || len(l.Probe.Trips) > 0 {
		t.Errorf("the link is %s (%s) after the echoes %v, want healthy and none", l.Status, l.Cause, l.Probe.Trips)
	}
	account.RemoveMapping(subject.Echo("site-a"))
	a.awaitLink(t, "site-b", federation.LinkDegraded, federation.EchoLost)
}

// After a lost echo, the next one is sent immediately and not at the next tick.
func TestSilentPeerIsDetectedWithinOneTick(t *testing.T) {
	t.Parallel()
	s, st := natstest.Start(t, "site-a"), storetest.Open(t)
	storetest.AddPeer(t, st, "site-a", "site-b", time.Now())
	recordAnswer := func() {
		e := federation.Echo{At: time.Now(), Outcome: federation.Answered, PeerAt: time.Now()}
		echoes := map[string]federation.Echo{federation.LinkID("site-a", "site-b"): e}
		if _, err := st.RecordEchoes(t.Context(), "site-a", echoes, time.Now(), ages); err != nil {
			t.Fatal(err)
		}
	}
	recordAnswer()
	bus := natstest.Bus(t, s, "site-a", "test")
	firstEcho := make(chan struct{})
	once := sync.OnceFunc(func() { close(firstEcho) })
	onEcho(t, s, "site-b", func(*nats.Msg) { once() })
	a := startWith(t, s, "site-a", st, 15*time.Second)
	<-firstEcho
	deleteTicks(t, bus)
	last := time.Now()
	natstest.Eventually(t, "the link is degraded", func() bool {
		if time.Since(last) > 10*time.Second { // the site was overloaded, so its losses did not count: try again
			recordAnswer()
			if _, err := bus.JetStream().Publish(t.Context(), subject.Tick("site-a", "linkprobe", "probe"), nil); err != nil {
				t.Fatal(err)
			}
			last = time.Now()
		}
		l := a.link(t, "site-b")
		return l.Status == federation.LinkDegraded && l.Cause == federation.EchoLost
	})
}

func TestLinkWithoutAlertsIsProbedLessOften(t *testing.T) {
	t.Parallel()
	const own, relayed, oneWay, direct federation.SiteID = "site-b", "site-c", "site-d", "site-a"
	st := storetest.Open(t)
	for _, peer := range []federation.SiteID{relayed, oneWay, direct} {
		g := federation.Gossip{
			Version: federation.GossipVersion, SiteID: peer, SiteName: "peer", Tier: federation.Secondary,
			SentAt: time.Now(), IntervalSeconds: 15,
			Links: []federation.LinkView{{Peer: own, Status: federation.Healthy, At: time.Now(), Relayed: peer != direct}},
		}
		if _, err := st.RecordGossips(t.Context(), own, []federation.Gossip{g}, time.Now(), ages); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range []meshdb.RelayedPeer{
		{Peer: relayed, Since: time.Now()}, {Peer: oneWay, Since: time.Now(), Direct: true},
	} {
		if err := st.StartRelaying(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	s := startWith(t, natstest.Start(t, own), own, st, 24*time.Hour)
	echoes := func(peer federation.SiteID) int { return len(s.link(t, peer).Probe.Trips) }
	natstest.Eventually(t, "links with alerts have three echoes", func() bool {
		return echoes(oneWay) >= 3 && echoes(direct) >= 3
	})
	if n := echoes(relayed); n != 1 {
		t.Errorf("the link without alerts has %d echoes, want 1", n)
	}

	for _, peer := range []federation.SiteID{relayed, oneWay} {
		if err := st.StopRelaying(t.Context(), peer); err != nil {
			t.Fatal(err)
		}
	}
	s.awaitAllLinks(t, "all links have an echo per second in direct mode", func(l federation.Link) bool {
		return len(l.Probe.Trips) >= 3 && l.Probe.EverySeconds == 0
	})
}

func TestThousandsOfPeersAreProbedInTurn(t *testing.T) {
	t.Parallel()
	s, st := natstest.Start(t, "site-a"), storetest.Open(t)
	storetest.AddPeers(t, st, "site-a", 2100, time.Now()) // more than the echoes per second
	onEcho(t, s, "*", answer(t))
	a := startWith(t, s, "site-a", st, 15*time.Second)
	a.awaitAllLinks(t, "every link has an echo every two seconds", func(l federation.Link) bool {
		return l.Probe.State == federation.Answered && l.Probe.EverySeconds == 2
	})
}

func TestThousandSilentPeersAreProbedInTurn(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s, st := natstest.Start(t, "site-a"), storetest.Open(t)
	storetest.AddPeers(t, st, "site-a", 1100, time.Now()) // more than the timeouts that fit into one round
	onEcho(t, s, "*", ignore)
	a := startWith(t, s, "site-a", st, 15*time.Second)
	a.awaitAllLinks(t, "every link has a lost echo", func(l federation.Link) bool { return len(l.Probe.Trips) > 0 })
}
