//go:build linux

package deployed_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// whole starts the site in a directory: a NATS server with the configuration file conf, and one process with all
// functions.
func whole(t *testing.T, dir, conf string, more ...string) *deployed {
	t.Helper()
	d := &deployed{
		id:  filepath.Base(dir),
		env: append(append(sitetest.Settings(t, dir), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "LOG_LEVEL=warn"), more...),
	}
	sitetest.Command(t, d.env, sitetest.Program(t), "migrate")
	d.start(t, dir, conf)
	for _, v := range d.env {
		if listen, ok := strings.CutPrefix(v, "HTTP_LISTEN="); ok {
			d.api = []*apiclient.Client{client(t, listen, "")}
		}
	}
	return d
}

// start starts the NATS server and the functions, also after they were killed.
func (d *deployed) start(t *testing.T, dir, conf string) {
	t.Helper()
	server := sitetest.StartNATS(t, dir, conf)
	d.workers[0] = []*sitetest.Process{server, sitetest.Start(t, dir, "functions", d.env, sitetest.Program(t), "run")}
}

// amongRelays creates an authority with site-a as the primary. site runs `auroramesh authority` on it.
func amongRelays(t *testing.T) (dir string, site func(args ...string) string) {
	t.Helper()
	needDeployed(t)
	dir = filepath.Join(t.TempDir(), "sites")
	site = func(args ...string) string {
		t.Helper()
		return string(sitetest.Command(t, nil, sitetest.Program(t), slices.Concat([]string{"authority"}, args, []string{"--dir", dir})...))
	}
	site("init", "--primary", "site-a")
	return dir, site
}

// isRevoked checks that the revocation of site-b has reached all relays, and waits until site-a shows the reason.
func isRevoked(t *testing.T, a *deployed, printed string, relays ...string) {
	t.Helper()
	if want := "Disconnected the leafnode of spiffe://auroramesh/site/site-b/"; !strings.Contains(printed, want) {
		t.Errorf("authority revoke printed %q, want %q", printed, want)
	}
	for _, name := range relays {
		if want := "The NATS server " + name + " is up to date."; !strings.Contains(printed, want) {
			t.Errorf("authority revoke printed %q, want %q", printed, want)
		}
	}
	natstest.Within(t, sitetest.Timeout, "site-a shows that site-b is rejected", func() bool {
		top, err := a.api[0].Topology(t.Context())
		return err == nil && len(top.Links) == 1 && top.Links[0].Status == federation.Down &&
			top.Links[0].Cause == federation.AuthRefused
	})
}

// Two sites are connected to two relays. Each relay is killed in turn, so that every site loses its relay once. Then
// one site is revoked, and the other one must show the reason.
func TestSitesReconnectAfterLossOfEachRelay(t *testing.T) {
	t.Parallel()
	dir, site := amongRelays(t)
	hubs, routes := []string{sitetest.FreeAddress(t), sitetest.FreeAddress(t)}, []string{sitetest.FreeAddress(t),
		sitetest.FreeAddress(t)}
	relays := []string{"relay-1", "relay-2"}
	for i, name := range relays {
		site("relay", name, "--host", "127.0.0.1", "--listen", sitetest.FreeAddress(t), "--leafnode-listen", hubs[i],
			"--cluster-listen", routes[i], "--route", routes[1-i])
	}
	for _, id := range []string{"site-a", "site-b"} {
		site("enrol", id, "--hub", hubs[0], "--hub", hubs[1], "--listen", sitetest.FreeAddress(t), "--http-listen",
			sitetest.FreeAddress(t))
	}
	var servers []*sitetest.Process
	for _, name := range relays {
		servers = append(servers, sitetest.StartNATS(t, filepath.Join(dir, name), nats.RelayFile))
	}
	a, b := whole(t, filepath.Join(dir, "site-a"), nats.LeafFile), whole(t, filepath.Join(dir, "site-b"),
		nats.LeafFile)
	a.sees(t, 0)
	b.sees(t, 0)
	crosses(t, b, a, 0, "over either relay")
	for i, name := range relays {
		servers[i].Kill(t)
		crosses(t, b, a, 0, "without "+name)
		crosses(t, a, b, 0, "and back without "+name)
		servers[i] = sitetest.StartNATS(t, filepath.Join(dir, name), nats.RelayFile)
	}

	isRevoked(t, a, site("revoke", "site-b"), "relay-1", "relay-2")
}

// Two regions have one relay and one site each. Alerts must reach the other region. If a site is revoked, its region
// must disconnect and reject it, and the other region must learn of this.
func TestRevokeUpdatesRelaysOfEveryRegion(t *testing.T) {
	t.Parallel()
	dir, site := amongRelays(t)
	north := sitetest.FreeAddress(t)
	for _, relay := range [][]string{
		{"north-1", "--region", "north", "--gateway-listen", north},
		{"south-1", "--region", "south", "--gateway-listen", sitetest.FreeAddress(t), "--gateway", "north=" + north},
	} {
		site(append([]string{"relay", "--host", "127.0.0.1", "--listen", sitetest.FreeAddress(t), "--leafnode-listen",
			sitetest.FreeAddress(t), "--cluster-listen", sitetest.FreeAddress(t)}, relay...)...)
	}
	for id, region := range map[string]string{"site-a": "north", "site-b": "south"} {
		site("enrol", id, "--region", region, "--listen", sitetest.FreeAddress(t), "--http-listen", sitetest.FreeAddress(t))
	}
	for _, name := range []string{"north-1", "south-1"} {
		sitetest.StartNATS(t, filepath.Join(dir, name), nats.RelayFile)
	}
	a, b := whole(t, filepath.Join(dir, "site-a"), nats.LeafFile), whole(t, filepath.Join(dir, "site-b"),
		nats.LeafFile)
	a.sees(t, 0)
	b.sees(t, 0)
	crosses(t, b, a, 0, "to the north")
	crosses(t, a, b, 0, "to the south")

	isRevoked(t, a, site("revoke", "site-b"), "north-1", "south-1")
}
