package reconcile_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/store/storetest"
)

func TestUnchangedPairStoresNothingButStillFindsLoss(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	top, secondary := startServers(t)
	a, b := newStore(t, origin, peer), newStore(t, peer, origin)
	storetest.AddPeers(t, b, peer, pace.ManyPeers, time.Now())
	g := federation.Gossip{
		SiteID: origin, SiteName: "A", SentAt: time.Now(), Roster: &federation.RosterState{}, Sharing: &federation.SharingState{},
	}
	if _, err := b.RecordGossips(t.Context(), peer, []federation.Gossip{g}, time.Now(), ages); err != nil {
		t.Fatal(err)
	}
	start(t, top, origin, a, rarely)
	bus := start(t, secondary, peer, b, often)
	natstest.Eventually(t, "the result stays the same", func() bool {
		before, found := lastResult(t, b, origin, federation.Inbound)
		awaitTicks(t, bus, 2)
		after, _ := lastResult(t, b, origin, federation.Inbound)
		return found && after.At.Equal(before.At)
	})
	raise(t, a, "ahead", federation.High, -time.Hour) // no digest covers it
	natstest.Eventually(t, "the alert is sent again", func() bool { return len(queuedAlerts(t, a)) > 0 })
}
