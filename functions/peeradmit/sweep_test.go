package peeradmit_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestAdmittedPeerNeedsOneListingAndGetsDeletedConsumerBack(t *testing.T) {
	t.Parallel()
	s, st := natstest.Start(t, own), storetest.Open(t)
	storetest.AddPeer(t, st, own, peer, time.Now())
	bus, asker := natstest.Bus(t, s, own, "peeradmit"), natstest.Bus(t, s, own, "test")
	gate := federation.Gate{MinSeverity: federation.High}
	natstest.Run(t, bus, peeradmit.New(gate, 0, stream.Limits{}, st, bus, time.Now))
	listings := make(chan *nats.Msg, 100)
	if _, err := asker.Conn().ChanSubscribe("$JS.API.CONSUMER.LIST.>", listings); err != nil {
		t.Fatal(err)
	}
	countListings := func() int {
		before := len(listings)
		if _, err := function.Ask(t.Context(), asker, own, ask.AdmitPeers, ask.None{}); err != nil {
			t.Fatal(err)
		}
		return len(listings) - before
	}
	// A sweep can add listings of its own.
	if fewest := min(countListings(), countListings(), countListings(), countListings()); fewest != 1 {
		t.Errorf("the consumers were listed %d times, want once", fewest)
	}
	js, name := asker.JetStream(), subject.AlertConsumer(peer)
	if err := js.DeleteConsumer(t.Context(), subject.AlertStream(own), name); err != nil {
		t.Fatal(err)
	}
	countListings()
	if _, err := js.Consumer(t.Context(), subject.AlertStream(own), name); err != nil {
		t.Errorf("the deleted consumer is not back: %v", err)
	}
}
