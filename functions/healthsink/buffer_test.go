package healthsink

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/gossip"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHeartbeatIsStoredLaterOnlyIfItHasNoNews(t *testing.T) {
	for _, interval := range []time.Duration{2 * time.Second, 15 * time.Second} {
		t.Run(interval.String(), func(t *testing.T) { testBuffer(t, interval) })
	}
}

func testBuffer(t *testing.T, interval time.Duration) {
	st, now := storetest.Open(t), time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "healthsink")
	clock := func() time.Time { return now }
	s := sink{
		thresholds: federation.Thresholds{Degraded: 3 * interval, Down: 8 * interval}, store: st.MeshTables,
		bus: bus, now: clock, topics: gossip.New(gossip.Config{}, st, bus, clock),
		buffer: newBuffer(func() bool { return false }),
	}
	g := federation.Gossip{Tier: federation.Secondary, IntervalSeconds: int(interval.Seconds()), Reach: &federation.Reach{}}
	isStored := func() bool {
		links, err := st.LinksTo(t.Context(), "site-a", []federation.SiteID{g.SiteID})
		if err != nil {
			t.Fatal(err)
		}
		return links[0].LastHeartbeatAt.Equal(g.SentAt)
	}
	send := func(what string, after time.Duration, want bool) {
		t.Helper()
		now = now.Add(after)
		g.Number, g.SentAt = g.Number+1, now
		results, err := s.save(t.Context(), []federation.Gossip{g})
		if len(results) > 0 && results[0].Stale {
			t.Errorf("%s is stale", what)
		}
		if err != nil || isStored() != want {
			t.Fatalf("%s: stored at once: %t, %v", what, !want, err)
		}
	}
	for i := range 2 {
		g.SiteID, g.SiteName = storetest.NumberedSite(i), string(storetest.NumberedSite(i))
		send("a new site", interval, true)
		send("its second heartbeat", interval, false)
	}
	now = now.Add(storeInterval(s.thresholds).Truncate(time.Millisecond))
	if err := s.storeBuffer(t.Context()); err != nil || !isStored() {
		t.Fatalf("the heartbeat is not stored with the time of its arrival: %v", err)
	}
	send("a late heartbeat", interval, true)
	send("an extra heartbeat", time.Second, true)
	g.LogPosition = new(int64(7))
	send("a longer site log", interval, true)
	g.Links = []federation.LinkView{{Peer: "site-x", Status: federation.Down}}
	send("a failed link to another site", interval, false)
	g.Links = []federation.LinkView{{Peer: "site-a", Status: federation.Healthy}}
	send("a new view of the link to this site", interval, true)
	send("the same view", interval, false)
	g.Links = nil
	send("no news", interval, false)
	s.buffer.isStarved = func() bool { return true }
	send("a late heartbeat at a starved site", interval*3/2, false)
	send("a heartbeat after a missed one", 2*interval, true)
	g.Leaving = true
	send("a shutdown", interval, true)
}
