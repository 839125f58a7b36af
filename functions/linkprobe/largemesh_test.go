package linkprobe

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSiteAtHubProbesNewLinksRarelyButHubAndUnreachablePeersEachSecond(t *testing.T) {
	t.Parallel()
	const own, hub = "site-b", "site-a"
	st, now := storetest.Open(t), time.Now()
	ages := federation.Thresholds{Degraded: time.Hour, Down: 2 * time.Hour}
	gossips := []federation.Gossip{{
		SiteID: hub, SiteName: hub, SentAt: now, Roster: &federation.RosterState{}, Reach: &federation.Reach{IsHub: true},
	}}
	for i := range 48 {
		id := storetest.NumberedSite(i)
		gossips = append(gossips, federation.Gossip{SiteID: id, SiteName: string(id), SentAt: now, Hub: hub})
	}
	_, ownErr := st.RecordOwnHeartbeat(t.Context(), natstest.Identity(own), now)
	_, err := st.RecordGossips(t.Context(), own, gossips, now, ages)
	if err := errors.Join(ownErr, err, st.SetHub(t.Context(), own, hub)); err != nil {
		t.Fatal(err)
	}
	p := prober{
		relayedInterval: 15 * time.Second, store: st.MeshTables, routes: st.Routes, lastFullRound: new(atomic.Int64),
		buffer: &buffer{}, now: func() time.Time { return now },
		links: &slowLinks{}, thresholds: ages, bus: natstest.Bus(t, natstest.Start(t, own), own, "linkprobe"),
		isStarved: func() bool { return false },
	}
	gone, working, sent := storetest.NumberedSite(0), storetest.NumberedSite(1), map[federation.SiteID]int{}
	for range 21 {
		now = now.Add(interval)
		due, _, err := p.due(t.Context())
		echoes := map[string]federation.Echo{}
		for peer, every := range due {
			e := federation.Echo{At: now, PeerAt: now, Outcome: federation.Answered, Every: every}
			if sent[peer]++; peer == gone {
				e.Outcome = federation.Disconnected
			}
			echoes[federation.LinkID(own, peer)] = e
		}
		if _, storeErr := st.RecordEchoes(t.Context(), own, echoes, now, ages); err != nil || storeErr != nil {
			t.Fatal(err, storeErr)
		}
	}
	if sent[hub] != 21 || sent[gone] != 21 || sent[working] < 1 || sent[working] > 2 {
		t.Errorf("echoes to the hub, an unreachable and a working peer: %d, %d, %d; want 21, 21, 1 or 2",
			sent[hub], sent[gone], sent[working])
	}
}
