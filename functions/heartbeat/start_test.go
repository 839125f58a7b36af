package heartbeat_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/functions/heartbeat"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestPeerGetsHeartbeatIfLinkConnectsAfterFirstOne(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string]int{"new site": 0, "restarted site": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, st, id := natstest.Start(t, own), storetest.Open(t), natstest.Identity(own)
			storetest.AddPeers(t, st, own, peers, time.Now())
			id.Tier = federation.Secondary
			bus, err := function.NewBus(natstest.Bus(t, server, own, "heartbeat").Conn(), id)
			if err != nil {
				t.Fatal(err)
			}
			bus.SetKeys(natstest.Key(t, own), natstest.Keys{})
			natstest.Run(t, bus, heartbeat.New(heartbeat.Config{Interval: interval, Thresholds: heartbeatThresholds},
				true, nil, st, bus, time.Now))
			natstest.Eventually(t, "the scheduled heartbeat is lost", func() bool {
				h, err := function.Ask(t.Context(), bus, own, function.HealthEndpoint(ask.Heartbeat), struct{}{})
				return err == nil && h.Triggers[1].Calls > 0 && h.Triggers[1].InFlight == 0
			})

			link := natstest.Bus(t, server, peer, "link").Conn()
			received, err := link.SubscribeSync(subject.Health(own))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := link.Subscribe(ask.Echo.Subject(subject.AnySite), func(m *nats.Msg) {
				if err := m.Respond([]byte("{}")); err != nil {
					t.Error(err)
				}
			}); err != nil {
				t.Fatal(err)
			}
			if _, err := received.NextMsg(natstest.Limit); err != nil {
				t.Errorf("no heartbeat: %v", err)
			}
		})
	}
}
