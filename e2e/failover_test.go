package e2e_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// awaitHub waits until site i is connected to a hub.
func (m mesh) awaitHub(t *testing.T, i int, want federation.SiteID) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprintf("site %d is connected to %s", i, want), func() bool {
		return slices.ContainsFunc(m.topology(t, i).Sites, func(s federation.Site) bool { return s.Local && s.Hub == want })
	})
}

func TestRelayModeEndsOnlyWhileSitesReachEachOtherWithoutPrimary(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Standby: true, Settings: byHub})
	const a, b, c = 0, 1, 2
	m.relayed(t, true)
	m.StandbyLine.Set(linkproxy.Cut)
	m.Sites[c].Line.Set(linkproxy.Cut)
	m.raise(t, b, alert("not forwarded", federation.Critical))
	m.arrives(t, a, "not forwarded")
	m.Sites[b].Line.Set(linkproxy.Cut)
	for _, i := range []int{b, c} {
		natstest.Eventually(t, "the link to the primary is down", func() bool {
			return m.link(t, i, federation.LinkID("site-a", meshtest.SiteID(i))) == federation.Down
		})
		m.admits(t, i)
		if lanes := m.lanes(t, i); len(lanes) != 1 {
			t.Errorf("site %d reaches no peer, but has the consumers %v", i, lanes)
		}
	}

	m.StandbyLine.Set(linkproxy.Pass)
	m.raise(t, c, alert("direct", federation.Critical))
	m.arrives(t, b, "direct")
	m.arrives(t, c, "not forwarded")

	m.Sites[c].Line.Set(linkproxy.Pass)
	m.Sites[b].Line.Set(linkproxy.Pass)
	m.awaitHub(t, c, "site-a")
	m.relayed(t, true)
	for from, to := range map[int]int{b: c, c: b} {
		marker := m.raise(t, from, alert(fmt.Sprint("marker ", from), federation.Critical))
		m.arrives(t, to, marker.Title)
		if n := m.total(t, to, federation.FederatedSource+string(meshtest.SiteID(from))); n != 2 {
			t.Errorf("site %d has %d alerts of site %d, want 2", to, n, from)
		}
	}
}

// NATS must not mistake the two connections of the site for a loop.
func TestSiteMovesToStandbyWhilePrimaryKeepsDeadConnection(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const a, b, c = 0, 1, 2
	m := start(t, meshtest.Options{Sites: 3, Standby: true})
	m.Sites[a].Stop()
	m.Sites[a].ReplaceIn(nats.HubFile, `ping_interval: "2s"`, `ping_interval: "1h"`)
	m.Sites[a].Serve()
	natstest.Eventually(t, "site-c has a healthy link to the primary", func() bool {
		return m.link(t, c, "link-site-a-site-c") == federation.Healthy
	})
	m.awaitHub(t, c, "site-a")
	m.Sites[c].Line.Set(linkproxy.BlackHole)
	m.raise(t, c, alert("through the standby", federation.Critical))
	m.arrives(t, b, "through the standby")
}

// The standard steps of .ci/run run this test under the race detector.
func TestJoinedSitesUseStandbyWhilePrimaryIsAway(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const primary, standby, c, d = 0, 1, 2, 3
	m := start(t, meshtest.Options{Sites: 4, Standby: true})
	exchange := func(title string, hub federation.SiteID) {
		t.Helper()
		for from, to := range map[int]int{c: d, d: standby} {
			m.awaitHub(t, from, hub)
			m.arrives(t, to, m.raise(t, from, alert(fmt.Sprint(title, " of ", from), federation.Critical)).Title)
		}
	}
	m.awaitPeers(t)
	exchange("before", "site-a")
	m.Sites[primary].Stop()
	exchange("without the primary", "site-b")
	m.Sites[primary].Serve()
	exchange("after its return", "site-a")
	for i := range m.Sites {
		natstest.Eventually(t, fmt.Sprintf("site %d has each alert once", i), func() bool { return m.total(t, i, "") == 6 })
	}
}
