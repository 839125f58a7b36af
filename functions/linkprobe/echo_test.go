package linkprobe

import (
	"context"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestLostEchoesInRelayModeCauseNoExtraHeartbeat(t *testing.T) {
	t.Parallel()
	const own, relayed, oneWay, primary federation.SiteID = "site-b", "site-c", "site-d", "site-a"
	p := prober{
		bus: natstest.Bus(t, natstest.Start(t, own), own, "linkprobe"),
		routes: func(context.Context, federation.Identity) (meshdb.Routes, error) {
			return meshdb.Routes{
				Sites: []federation.Site{{ID: own, Local: true}, {ID: primary}, {ID: relayed}, {ID: oneWay}},
				To:    map[federation.SiteID]meshdb.RelayedPeer{relayed: {}, oneWay: {}},
				From:  map[federation.SiteID]bool{relayed: true},
			}, nil
		},
	}
	for _, c := range []struct {
		peer     federation.SiteID
		from, to federation.LinkStatus
		want     int
	}{
		{relayed, federation.Healthy, federation.LinkDegraded, 0},
		{relayed, federation.LinkDegraded, federation.Healthy, 0},
		{relayed, federation.Healthy, federation.Down, 1},
		{relayed, federation.Down, federation.Healthy, 1},
		{oneWay, federation.Healthy, federation.LinkDegraded, 1},
		{primary, federation.Healthy, federation.LinkDegraded, 1},
	} {
		wakes, err := p.bus.Conn().SubscribeSync(subject.Nudge(own, ask.Heartbeat))
		if err != nil {
			t.Fatal(err)
		}
		change := federation.Transition{ID: federation.LinkID(own, c.peer), From: string(c.from), To: string(c.to)}
		if err := p.informPeers(t.Context(), []meshdb.Change{{Transition: change}}); err != nil {
			t.Fatal(err)
		}
		if err := p.bus.Conn().Flush(); err != nil {
			t.Fatal(err)
		}
		if got, _, err := wakes.Pending(); got != c.want || err != nil {
			t.Errorf("%+v: got %d heartbeats with the error %v", c, got, err)
		}
	}
}
