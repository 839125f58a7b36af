package heartbeat_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/heartbeat"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestPeerListsOnlyItsBuiltInFunctions(t *testing.T) {
	t.Parallel()
	hub := natstest.StartHub(t, nats.DevHub)
	leaf := natstest.StartLeaf(t, nats.DevLeaf, hub)
	for _, bus := range []*function.Bus{
		natstest.Bus(t, hub, "site-a", "heartbeat"), natstest.Bus(t, leaf, "site-b", "heartbeat"),
		natstest.Bus(t, leaf, "site-b", "heartbeat"),
	} {
		natstest.Run(t, bus, heartbeat.New(heartbeat.Config{Interval: interval, Thresholds: heartbeatThresholds},
			true, []string{"heartbeat"}, storetest.Open(t), bus, time.Now))
	}
	natstest.Run(t, natstest.Bus(t, leaf, "site-b", "owner"), function.Function{Name: "owner"})
	client := natstest.Bus(t, hub, "site-a", "client")
	list := func(site federation.SiteID) (ask.RunningFunctions, error) {
		return function.Ask(t.Context(), client, "site-a", ask.FunctionsAtPeer, ask.PeerQuery{Site: site})
	}
	var got ask.RunningFunctions
	natstest.Eventually(t, "site-b lists two replicas", func() bool {
		var err error
		got, err = list("site-b")
		return err == nil && len(got.Items) > 0 && got.Items[0].Replicas == 2
	})
	if len(got.Items) != 1 || got.Items[0].Name != "heartbeat" {
		t.Errorf("site-b lists %+v", got)
	}
	for site, want := range map[federation.SiteID]fault.Code{"site-c": fault.Unavailable, "*": fault.Invalid} {
		if _, err := list(site); !fault.Is(err, want) {
			t.Errorf("the request to %s gives %v, want %s", site, err, want)
		}
	}
}
