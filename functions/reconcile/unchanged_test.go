package reconcile_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

func TestUnchangedPairConfirmsItsResultAndStillFindsLoss(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	top, secondary := startServers(t)
	a, b := newStore(t, origin, peer), newStore(t, peer, origin)
	g := federation.Gossip{
		SiteID: origin, SiteName: "A", SentAt: time.Now(), Roster: &federation.RosterState{}, Sharing: &federation.SharingState{},
		Reach: &federation.Reach{},
	}
	if _, err := b.RecordGossips(t.Context(), peer, []federation.Gossip{g}, time.Now(), ages); err != nil {
		t.Fatal(err)
	}
	start(t, top, origin, a, often)
	bus := start(t, secondary, peer, b, often)
	natstest.Eventually(t, "both sites only advance the time of the result", func() bool {
		in, _ := lastResult(t, b, origin, federation.Inbound)
		out, _ := lastResult(t, a, peer, federation.Outbound)
		awaitTicks(t, bus, 3)
		laterIn, _ := lastResult(t, b, origin, federation.Inbound)
		laterOut, _ := lastResult(t, a, peer, federation.Outbound)
		return laterIn.At.After(in.At) && laterIn.Until.Equal(in.Until) &&
			laterOut.At.After(out.At) && laterOut.Until.Equal(out.Until)
	})
	raise(t, a, "ahead", federation.High, -time.Hour) // no digest covers it
	natstest.Eventually(t, "the alert is sent again", func() bool { return len(queuedAlerts(t, a)) > 0 })
}
