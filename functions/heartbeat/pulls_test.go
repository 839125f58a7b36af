package heartbeat_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestGossipListsConsumersWithoutPullRequest(t *testing.T) {
	t.Parallel()
	s := startHeartbeatEvery(t, federation.MaxPullsInterval)
	storetest.AddPeers(t, s.store, own, 2, s.now())
	if g, _ := s.nextGossip(time.Second); g.Pulls != nil {
		t.Errorf("without a stream, the gossip confirms pulls: %+v", g.Pulls)
	}
	peers, err := s.store.Peers(t.Context(), own)
	if err != nil {
		t.Fatal(err)
	}
	alerts, err := s.bus.JetStream().CreateStream(t.Context(), stream.Alerts(own, stream.Limits{}))
	if err != nil {
		t.Fatal(err)
	}
	var last jetstream.Consumer
	for _, lane := range subject.AlertConsumers(peers[0]) {
		if last, err = alerts.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: lane.Consumer}); err != nil {
			t.Fatal(err)
		}
	}
	pull, err := last.Consume(func(jetstream.Msg) {})
	if err != nil {
		t.Fatal(err)
	}
	defer pull.Stop()
	natstest.Eventually(t, "the gossip lists all other consumers", func() bool {
		g, _ := s.nextGossip(time.Second)
		return g.Pulls != nil && len(g.Pulls.Missing) == 2*len(peers)-1 &&
			!slices.Contains(g.Pulls.Missing, last.CachedInfo().Name)
	})
}
