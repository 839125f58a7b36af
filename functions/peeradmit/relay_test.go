package peeradmit_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// startRelay runs peeradmit at a secondary whose primary forwards its alerts to the peer, and returns the first
// recorded state of the peer.
func startRelay(t *testing.T, connected *function.Bus) (relay meshdb.RelayedPeer) {
	t.Helper()
	id := connected.Site()
	id.Tier, id.Exchange = federation.Secondary, federation.ExchangeHub
	bus, err := function.NewBus(connected.Conn(), id)
	if err != nil {
		t.Fatal(err)
	}
	st, now := storetest.Open(t), time.Now()
	if _, err := st.RecordGossips(t.Context(), own, []federation.Gossip{
		{SiteID: peer, SiteName: "peer", Tier: federation.Secondary, SentAt: now, Exchange: id.Exchange,
			Reach: &federation.Reach{}},
		{SiteID: "site-p", SiteName: "primary", Tier: federation.Primary, SentAt: now, Exchange: id.Exchange,
			PassesFor: []federation.SiteID{own, peer}, Reach: &federation.Reach{}},
	}, now, federation.Thresholds{Degraded: time.Hour, Down: time.Hour}); err != nil {
		t.Fatal(err)
	}
	f := peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, st, bus, time.Now)
	r, err := function.Start(f, bus, function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "relay mode starts", func() (found bool) {
		routes, err := st.Routes(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		relay, found = routes.To[peer]
		return found
	})
	if err := r.Stop(context.Background()); err != nil {
		t.Error(err)
	}
	return relay
}

func TestSiteWithoutAlertsCreatesNoConsumerInRelayMode(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, own)
	observer := natstest.Bus(t, s, own, "test")
	created, err := observer.Conn().SubscribeSync(
		"$JS.EVENT.ADVISORY.CONSUMER.CREATED." + subject.AlertStream(own) + "." + subject.AlertConsumer(peer))
	if err != nil {
		t.Fatal(err)
	}
	publish(t, observer.JetStream())
	if relay := startRelay(t, natstest.Bus(t, s, own, "peeradmit")); relay.Direct {
		t.Errorf("got %+v, want a finished change", relay)
	}
	if err := observer.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	if n, _, err := created.Pending(); n > 0 || err != nil {
		t.Errorf("got %d created consumers with the error %v, want none", n, err)
	}
}

func TestPeerPullsEarlierAlertsWhenRelayModeStarts(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, own)
	js := natstest.Bus(t, s, own, "test").JetStream()
	publish(t, js, federation.High)
	if relay := startRelay(t, natstest.Bus(t, s, own, "peeradmit")); !relay.Direct || relay.Sequence != 1 {
		t.Errorf("got %+v, want direct pulls up to sequence 1", relay)
	}
	if got := fetchAll(t, js, subject.AlertConsumer(peer), 1); !slices.Equal(got, []uint64{1}) {
		t.Errorf("the peer got the sequences %v, want 1", got)
	}
}

func TestPeerGetsAlertsIfStreamWentBackDuringRelayMode(t *testing.T) {
	t.Parallel()
	bus, st := natstest.Bus(t, natstest.Start(t, own), own, "peeradmit"), storetest.Open(t)
	publish(t, bus.JetStream(), federation.High)
	storetest.AddPeer(t, st, own, peer, time.Now())
	if err := st.StartRelaying(t.Context(), meshdb.RelayedPeer{Peer: peer, Since: time.Now(), Sequence: 50}); err != nil {
		t.Fatal(err)
	}
	natstest.Run(t, bus, peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, st, bus, time.Now))
	natstest.Eventually(t, "the alert waits for the peer", func() bool {
		c, err := bus.JetStream().Consumer(t.Context(), subject.AlertStream(own), subject.AlertConsumer(peer))
		return err == nil && c.CachedInfo().NumPending == 1
	})
}
