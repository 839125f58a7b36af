package e2e_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/linkproxy"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

// setLines changes the lines between a hub and some sites.
func (m mesh) setLines(t *testing.T, mode linkproxy.LineMode, hub int, sites ...int) {
	t.Helper()
	for _, i := range sites {
		link := federation.LinkID(demo.SiteID(hub), demo.SiteID(i))
		if _, err := m.Lines.Set(t.Context(), link, linkproxy.Setting{Mode: mode}); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitHub waits until site i is connected to a hub.
func (m mesh) awaitHub(t *testing.T, i int, want federation.SiteID) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprintf("site %d is connected to %s", i, want), func() bool {
		hub, err := m.Sites[i].Hub()
		if err != nil {
			t.Fatal(err)
		}
		return hub == want
	})
}

func TestRelayModeEndsOnlyWhileSitesReachEachOtherWithoutPrimary(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, demo.Options{Sites: 3, Standby: true, Lines: true, Configure: byHub})
	const a, b, c = 0, 1, 2
	m.relayed(t, true)
	m.setLines(t, linkproxy.LineCut, b, c)
	m.setLines(t, linkproxy.LineCut, a, c)
	m.raise(t, b, alert("not forwarded", federation.Critical))
	m.arrives(t, a, "not forwarded")
	m.Sites[a].StopServer()
	for _, i := range []int{b, c} {
		natstest.Eventually(t, "the link to the primary is down", func() bool {
			return m.link(t, i, federation.LinkID("site-a", demo.SiteID(i))) == federation.Down
		})
		m.admits(t, i)
		if lanes := m.lanes(t, i); len(lanes) != 1 {
			t.Errorf("site %d reaches no peer, but has the consumers %v", i, lanes)
		}
	}

	m.setLines(t, linkproxy.LinePass, b, c)
	m.raise(t, c, alert("direct", federation.Critical))
	m.arrives(t, b, "direct")
	m.arrives(t, c, "not forwarded")

	m.setLines(t, linkproxy.LinePass, a, c)
	if err := m.Sites[a].StartServer(); err != nil {
		t.Fatal(err)
	}
	m.awaitHub(t, c, "site-a")
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	if err := m.Sites[a].Ready(ctx); err != nil {
		t.Fatal(err)
	}
	m.relayed(t, true)
	for from, to := range map[int]int{b: c, c: b} {
		marker := m.raise(t, from, alert(fmt.Sprint("marker ", from), federation.Critical))
		m.arrives(t, to, marker.Title)
		if n := m.total(t, to, federation.FederatedSource+string(demo.SiteID(from))); n != 2 {
			t.Errorf("site %d has %d alerts of site %d, want 2", to, n, from)
		}
	}
}

// NATS must not mistake the two connections of the site for a loop.
func TestSiteMovesToStandbyWhilePrimaryKeepsDeadConnection(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const a, b, c = 0, 1, 2
	m := start(t, demo.Options{Sites: 3, Standby: true, Lines: true, Server: func(i int, o *server.Options) {
		if i == a {
			o.PingInterval = time.Hour
		}
	}})
	m.awaitPeers(t)
	m.setLines(t, linkproxy.LineBlackHole, a, c)
	m.raise(t, c, alert("through the standby", federation.Critical))
	m.arrives(t, b, "through the standby")
}

func TestTopologyOfDemoShowsStandbyOnlyWhileItHasOne(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const a, c = 0, 2
	awaitSites := func(m mesh, want string) {
		t.Helper()
		for _, api := range m.api {
			natstest.Eventually(t, "the topology is "+want, func() bool {
				top, err := api.Topology(t.Context())
				got := map[federation.SiteID]string{}
				for _, s := range top.Sites {
					got[s.ID] = fmt.Sprintf("%s at %s", s.Role, s.Hub)
				}
				return err == nil && got["site-b"]+", "+got["site-c"] == want
			})
		}
	}
	dir := t.TempDir()
	m := start(t, demo.Options{Sites: 3, Standby: true, Lines: true, DataDir: dir})
	awaitSites(m, "standby at site-a, secondary at site-a")
	m.setLines(t, linkproxy.LineCut, a, c)
	awaitSites(m, "standby at site-a, secondary at site-b")
	if err := m.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitSites(start(t, demo.Options{DataDir: dir}), "secondary at site-a, secondary at site-a")
}
