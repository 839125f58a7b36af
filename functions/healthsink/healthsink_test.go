package healthsink_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/healthsink"
	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const own, peer federation.SiteID = "site-a", "site-b"

// healthSinkSite is a site that runs healthsink.
type healthSinkSite struct {
	*testing.T
	store   *store.Store
	bus     *function.Bus
	metrics *prometheus.Registry
}

func startHealthSink(t *testing.T, st *store.Store) healthSinkSite {
	t.Helper()
	server := natstest.Start(t, own)
	s := healthSinkSite{t, st, natstest.Bus(t, server, own, "test"), prometheus.NewRegistry()}
	bus := natstest.Bus(t, server, own, "healthsink")
	thresholds := federation.Thresholds{Degraded: time.Minute, Down: time.Hour}
	natstest.RunWithMetrics(t, bus, healthsink.New("site-p", thresholds, st, bus, time.Now), s.metrics)
	return s
}

func gossip(from federation.SiteID, sentAt time.Time, links ...federation.LinkView) federation.Gossip {
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: from, SiteName: string(from), Tier: federation.Secondary, SentAt: sentAt,
		IntervalSeconds: 15, Links: links, Reach: &federation.Reach{},
	}
}

// publish publishes gossip as the given site: with its subject and its signature.
func (s healthSinkSite) publish(as federation.SiteID, g federation.Gossip) {
	s.Helper()
	data, err := json.Marshal(g)
	if err != nil {
		s.Fatal(err)
	}
	msg := function.SignMessage(natstest.Key(s, as), as, subject.Health(as), data)
	if err := s.bus.Conn().PublishMsg(msg); err != nil {
		s.Fatal(err)
	}
}

// countWakeUps returns a function that returns how often a function was woken since this call.
func (s healthSinkSite) countWakeUps(name string) func() int {
	s.Helper()
	sub, err := s.bus.Conn().SubscribeSync(subject.Nudge(own, name))
	if err != nil {
		s.Fatal(err)
	}
	if err := s.bus.Conn().Flush(); err != nil {
		s.Fatal(err)
	}
	return func() int {
		s.Helper()
		n, _, err := sub.Pending()
		if err != nil {
			s.Fatal(err)
		}
		return n
	}
}

// rejected returns how many messages were rejected or dropped for a reason.
func (s healthSinkSite) rejected(reason string) int {
	s.Helper()
	families, err := s.metrics.Gather()
	if err != nil {
		s.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != "aurora_function_messages_refused_total" {
			continue
		}
		for _, series := range f.GetMetric() {
			for _, l := range series.GetLabel() {
				if l.GetName() == "reason" && l.GetValue() == reason {
					return int(series.GetCounter().GetValue())
				}
			}
		}
	}
	return 0
}

func TestOnlyConfiguredSiteIsPrimary(t *testing.T) {
	t.Parallel()
	s := startHealthSink(t, storetest.Open(t))
	for _, id := range []federation.SiteID{"site-m", "site-p"} {
		g := gossip(id, time.Now())
		g.Tier = federation.Primary
		s.publish(id, g)
	}
	natstest.Eventually(t, "both sites are known", func() bool { return len(s.sites()) == 2 })
	if all := s.sites(); all[0].Tier != federation.Secondary || all[1].Tier != federation.Primary {
		t.Errorf("site-m is %s and site-p is %s", all[0].Tier, all[1].Tier)
	}
	v, err := s.store.Violations(t.Context(), time.Time{})
	if err != nil || len(v) != 1 || v[0].Site != "site-m" || v[0].Kind != federation.ClaimedPrimary {
		t.Errorf("got the violations %+v with error %v, want that of site-m", v, err)
	}
}

func (s healthSinkSite) sites() []federation.Site {
	s.Helper()
	sites, err := s.store.Sites(s.Context(), own)
	if err != nil {
		s.Fatal(err)
	}
	return sites
}

func TestBatchRecordsNewestGossipAndDropsUnusableMessages(t *testing.T) {
	s := startHealthSink(t, storetest.Open(t))
	relays := s.countWakeUps(ask.AlertRelay)
	now := time.Now()
	const peers = 200
	for i := range peers {
		id := federation.SiteID(fmt.Sprintf("site-%03d", i))
		s.publish(id, gossip(id, now))
		switch i {
		case 10:
			newest := gossip(id, now.Add(2*time.Second))
			newest.SiteName = "newest"
			s.publish(id, newest)
			s.publish(id, gossip(id, now.Add(time.Second)))
		case 20:
			s.publish(id, gossip("site-021", now.Add(time.Hour)))
		case 30:
			s.publish(own, gossip(own, now))
		}
	}
	natstest.Eventually(t, "all peers are recorded", func() bool { return len(s.sites()) == peers })
	for _, reason := range []string{"older than known", "invalid", "own gossip"} {
		natstest.Eventually(t, "one message is rejected as "+reason, func() bool { return s.rejected(reason) == 1 })
	}
	links, err := s.store.Links(t.Context())
	if err != nil || len(links) != peers {
		t.Fatalf("got %d links, want %d: %v", len(links), peers, err)
	}
	for _, l := range links {
		if l.Status != federation.Healthy {
			t.Errorf("%s is %s", l.ID, l.Status)
		}
	}
	for _, peer := range s.sites() {
		want := string(peer.ID)
		if peer.ID == "site-010" {
			want = "newest"
		}
		if peer.Name != want || peer.Status != federation.Online {
			t.Errorf("%s has the name %q and is %s, want %q and online", peer.ID, peer.Name, peer.Status, want)
		}
	}
	natstest.Eventually(t, "alertrelay is woken", func() bool { return relays() > 0 })
	if n := relays(); n > peers/2 {
		t.Errorf("alertrelay was woken %d times for %d new peers, want once per batch", n, peers)
	}
	if events, err := s.store.Outbox(t.Context(), 10_000); err != nil || len(events) != peers {
		t.Errorf("got %d events about new peers, want %d: %v", len(events), peers, err)
	}
}

func TestGossipWakesLinkprobeOnlyIfItContradictsMeasurement(t *testing.T) {
	s := startHealthSink(t, storetest.Open(t))
	probes := s.countWakeUps(ask.LinkProbe)
	now := time.Now()
	view := federation.LinkView{Peer: "site-c", Status: federation.Healthy, At: now}
	s.publish("site-b", gossip("site-b", now))
	s.publish("site-c", gossip("site-c", now))
	s.publish("site-b", gossip("site-b", now.Add(time.Second), view))
	natstest.Eventually(t, "the gossip is recorded", func() bool {
		sites := s.sites()
		return len(sites) == 2 &&
			sites[0].HeartbeatSentAt.Equal(now.Add(time.Second).UTC().Truncate(time.Microsecond))
	})
	if n := probes(); n != 0 {
		t.Errorf("matching gossip woke linkprobe %d times", n)
	}
	view.Status, view.Cause = federation.Down, federation.TransportDisconnected
	s.publish("site-b", gossip("site-b", now.Add(2*time.Second), view))
	natstest.Eventually(t, "linkprobe is woken", func() bool { return probes() == 1 })
}

// The links are read after the gossip was committed. An error at this point must not stop the other steps, because the
// gossip is not handled again.
func TestErrorAfterCommitStillWakesOtherFunctions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "site.db")
	st := storetest.OpenAt(t, path)
	now := time.Now()
	storetest.AddPeer(t, st, own, "site-c", now)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := db.ExecContext(t.Context(), `UPDATE links SET probe = 'damaged' WHERE id = ?`,
		federation.LinkID(own, "site-c")); err != nil {
		t.Fatal(err)
	}
	s := startHealthSink(t, st)
	heartbeats, relays := s.countWakeUps(ask.Heartbeat+"."+extrabeat.InformTrigger), s.countWakeUps(ask.AlertRelay)
	probes := s.countWakeUps(ask.LinkProbe)
	s.publish(own, gossip(own, now))
	s.publish("site-b", gossip("site-b", now, federation.LinkView{Peer: "site-c", Status: federation.Down,
		Cause: federation.TransportDisconnected, At: now}))
	natstest.Eventually(t, "heartbeat and alertrelay are woken",
		func() bool { return heartbeats() == 1 && relays() == 1 })
	natstest.Eventually(t, "the own gossip is counted", func() bool { return s.rejected("own gossip") == 1 })
	if n := probes(); n != 0 {
		t.Errorf("linkprobe was woken %d times, so the links were readable", n)
	}
}

func TestNewPeerIsReportedToHeartbeatInMeshOfAnySize(t *testing.T) {
	t.Parallel()
	for _, known := range []int{1, 24} {
		st := storetest.Open(t)
		storetest.AddPeers(t, st, own, known, time.Now())
		s := startHealthSink(t, st)
		heartbeats := s.countWakeUps(ask.Heartbeat + "." + extrabeat.InformTrigger)
		s.publish(peer, gossip(peer, time.Now()))
		s.publish(own, gossip(own, time.Now()))
		natstest.Eventually(t, "both are handled", func() bool { return s.rejected("own gossip") == 1 })
		// The answer follows the wake-up on the same connections.
		if _, err := function.Ask(t.Context(), s.bus, own, function.HealthEndpoint("healthsink"), struct{}{}); err != nil {
			t.Fatal(err)
		}
		if got := heartbeats(); got != 1 {
			t.Errorf("%d known peers: heartbeat was woken %d times, want 1", known, got)
		}
	}
}
