package alertrelay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
)

func TestAlertForAllPeersWaitsUntilFiltersAreConfirmed(t *testing.T) {
	t.Parallel()
	server, st := natstest.Start(t, own), storetest.Open(t)
	bus := natstest.Bus(t, server, own, "alertrelay")
	s := site{t, st, natstest.Bus(t, server, own, "test")}
	var requests atomic.Int64
	var isFailing atomic.Bool
	natstest.Run(t, natstest.Bus(t, server, own, "peeradmit"), function.Function{
		Name: "peeradmit", Description: "Counts the requests to apply the gates.",
		Triggers: []function.Trigger{function.Reply(ask.AdmitPeers, func(context.Context, ask.None) (ask.None, error) {
			defer requests.Add(1)
			if isFailing.Load() {
				return ask.None{}, fault.New(fault.Unavailable, "no filter was changed")
			}
			return ask.None{}, nil
		})},
	})
	natstest.Run(t, bus, New(defaultGate, stream.Limits{}, st, bus, prometheus.NewRegistry(), time.Now))
	setGate := func(patch federation.GatePatch) {
		if _, err := st.UpdateGate(t.Context(), "site-b", federation.Outbound, patch, time.Now()); err != nil {
			t.Fatal(err)
		}
	}

	var published []string
	publishAtOnce := func(id string) {
		before := requests.Load()
		s.commit(id, federation.High)
		s.wake()
		published = append(published, id)
		s.eventuallyPublishes(published...)
		if n := requests.Load() - before; n > 0 {
			t.Errorf("%s: %d requests to peeradmit, want none", id, n)
		}
	}
	publishAfter := func(id string, cause func()) {
		isFailing.Store(true)
		cause()
		before := requests.Load()
		s.commit(id, federation.High)
		natstest.Eventually(t, id+": peeradmit has failed three times", func() bool {
			s.wake()
			return requests.Load() >= before+3
		})
		if got := s.published(); len(got) != len(published) {
			t.Fatalf("%s: the stream has %s, want %s", id, got, published)
		}
		isFailing.Store(false)
		s.wake()
		published = append(published, id)
		s.eventuallyPublishes(published...)
	}

	publishAtOnce("no-gate")
	publishAfter("new-gate", func() { setGate(federation.GatePatch{MinSeverity: new(federation.Critical)}) })
	publishAtOnce("same-gate")
	publishAfter("changed-gate", func() { setGate(federation.GatePatch{Sources: &[]string{"ids"}}) })
	publishAfter("reconnected", func() {
		if err := bus.Conn().ForceReconnect(); err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "alertrelay has reconnected", func() bool {
			return bus.Conn().Stats().Reconnects > 0 && bus.Conn().IsConnected()
		})
	})
}
