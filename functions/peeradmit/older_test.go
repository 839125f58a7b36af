package peeradmit_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestOlderPeerGetsOnlyItsCopiesUntilItsUpgrade(t *testing.T) {
	t.Parallel()
	bus, st := natstest.Bus(t, natstest.Start(t, own), own, "peeradmit"), storetest.Open(t)
	js, now := bus.JetStream(), time.Now()
	natstest.Run(t, bus, peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, st, bus, time.Now))
	apply := func() {
		t.Helper()
		if _, err := function.Ask(t.Context(), bus, own, ask.AdmitPeers, ask.None{}); err != nil {
			t.Fatal(err)
		}
	}
	publish(t, js, federation.High, federation.Critical)
	storetest.AddPeer(t, st, own, peer, now)
	apply()
	equal(t, "before the hold", fetchAll(t, js, "site-b", 1), []uint64{1})

	storetest.AddOlderPeer(t, st, own, peer, now.Add(time.Second))
	apply()
	publish(t, js, federation.High)
	if _, err := js.Publish(t.Context(), subject.AlertTo(federation.High, peer), nil); err != nil {
		t.Fatal(err)
	}
	equal(t, "during the hold", fetchAll(t, js, "site-b", 1), []uint64{4})
	equal(t, "critical during the hold", fetchAll(t, js, "site-b_critical", 0), []uint64(nil))
	apply() // must keep the start of the hold

	storetest.AddPeer(t, st, own, peer, now.Add(2*time.Second))
	apply()
	equal(t, "after the upgrade", fetchAll(t, js, "site-b", 2), []uint64{3, 4})
	equal(t, "critical after the upgrade", fetchAll(t, js, "site-b_critical", 1), []uint64{2})
	apply()
	equal(t, "after the next check", fetchAll(t, js, "site-b", 0), []uint64(nil))
}
