package reconcile_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// startUnchangedPair returns the server of the origin and the databases of both sites, once these only confirm their
// result.
func startUnchangedPair(t *testing.T) (top *server.Server, a, b *store.Store) {
	t.Helper()
	top, secondary := startServers(t)
	a, b = newStore(t, origin, peer), newStore(t, peer, origin)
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
	return top, a, b
}

func TestUnchangedPairConfirmsItsResultAndStillFindsLoss(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	_, a, _ := startUnchangedPair(t)
	raise(t, a, "ahead", federation.High, -time.Hour) // no digest covers it
	natstest.Eventually(t, "the alert is sent again", func() bool { return len(queuedAlerts(t, a)) > 0 })
}

func TestEqualDigestsEndReconciliationAfterNewAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	top, a, b := startUnchangedPair(t)
	requests := make(chan *nats.Msg, 1000)
	listener := natstest.Bus(t, top, origin, "listener").Conn()
	if _, err := listener.ChanSubscribe("aurora.federation.reconcile.>", requests); err != nil {
		t.Fatal(err)
	}
	alert := raise(t, a, "new", federation.High, 5*time.Second) // it is stored at the peer before a digest covers it
	received := federation.Share(alert, natstest.Identity(origin)).Received("here", time.Now())
	if _, err := b.ReceiveAlerts(t.Context(), []federation.Alert{received}, nil); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the results of both sites cover the alert", func() bool {
		in, _ := lastResult(t, b, origin, federation.Inbound)
		out, _ := lastResult(t, a, peer, federation.Outbound)
		return in.Compared == 1 && in.Until.After(alert.CreatedAt) && out.Compared == 1 && out.Until.Equal(in.Until)
	})
	digests, others := 0, 0
	for range len(requests) {
		if strings.HasSuffix((<-requests).Subject, ".digest") {
			digests++
		} else {
			others++
		}
	}
	if 2*others > digests { // a late answer on a busy machine can cause a whole reconciliation
		t.Errorf("the peer sent %d digests and %d other requests, want mostly digests", digests, others)
	}
}
