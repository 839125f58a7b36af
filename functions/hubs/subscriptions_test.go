package hubs

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSiteReconnectsOnceIfPeerIsSilentAfterReconnection(t *testing.T) {
	var p probation
	now := time.Now()
	for i, step := range []struct {
		name           string
		hub, unreached federation.SiteID
		want           bool
	}{
		{name: "the start", hub: "primary"},
		{name: "a reconnection without the peer", hub: "standby", unreached: "peer"},
		{name: "a reconnection", hub: "standby", want: true}, {name: "the repair", hub: "standby"},
		{name: "the return", hub: "primary"},
	} {
		toHub, toPeer := federation.NewLink("own", step.hub, now), federation.NewLink("own", "peer", now)
		toHub.Probe.Reach = &federation.Reach{Unreached: map[federation.SiteID]federation.EchoOutcome{step.unreached: federation.Lost}}
		toPeer.Status, toPeer.Cause = federation.LinkDegraded, federation.EchoLost
		for round := range 3 {
			now = now.Add(maxInterval)
			got := p.applies(step.hub, uint64(i+1), now) && p.fails("own", []federation.Link{toHub, toPeer}, now)
			if got != (step.want && round == 2) {
				t.Errorf("in round %d after %s, the site reconnects: %t", round+1, step.name, got)
			}
		}
	}
}
