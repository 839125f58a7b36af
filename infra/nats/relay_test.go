package nats_test

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// startRelay runs a relay with the deployed configuration. It returns the address at which the relay accepts sites.
func startRelay(t *testing.T, a *authority.Authority, s nats.Server, peers []nats.Peer) (*server.Server, string) {
	t.Helper()
	issued, err := a.RelayPair(s.Name, nil, time.Now(), day)
	if err != nil {
		t.Fatal(err)
	}
	p, dir := writePair(t, issued), t.TempDir()
	s.ClientListen, s.LeafnodeListen, s.ClusterListen = "127.0.0.1:-1", "127.0.0.1:-1", "127.0.0.1:-1"
	s.CAFile, s.CertFile, s.KeyFile, s.SystemNkey = filepath.Join(a.Dir(), authority.CertFile), p.cert, p.key, newKey(t)
	write(t, filepath.Join(dir, nats.RelayFile), nats.Relay)
	write(t, filepath.Join(dir, nats.SiteFile), s.Conf())
	write(t, filepath.Join(dir, nats.AccessFile), nats.Access{Peers: peers}.Conf())
	o, err := server.ProcessConfigFile(filepath.Join(dir, nats.RelayFile))
	if err != nil {
		t.Fatal(err)
	}
	started := natstest.StartPlain(t, o)
	vars, err := started.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	return started, net.JoinHostPort("127.0.0.1", strconv.Itoa(vars.LeafNode.Port))
}

// Sites at different relays must reach each other. If a relay fails, its sites must connect to the other one without
// losing alerts.
func TestSitesReconnectWhenRelayFails(t *testing.T) {
	t.Parallel()
	r, pairs := newRealmWithoutServer(t, "site-b", "site-c")
	a := r.Authority
	one, oneAt := startRelay(t, a, nats.Server{Name: "relay-1"}, r.peers())
	two, twoAt := startRelay(t, a, nats.Server{Name: "relay-2", Routes: []string{one.ClusterAddr().String()}}, r.peers())
	natstest.Eventually(t, "the relays are a cluster", func() bool { return one.NumRoutes() > 0 && two.NumRoutes() > 0 })

	// The sites connect to different relays.
	b := r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: "site-b", Hubs: []string{oneAt}}, pairs["site-b"], nil)
	natstest.Eventually(t, "site-b is connected to the first relay", func() bool { return one.NumLeafNodes() == 1 })
	c := r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: "site-c", Hubs: []string{twoAt, oneAt}}, pairs["site-c"],
		nil)
	natstest.Eventually(t, "site-c is connected to a relay",
		func() bool { return one.NumLeafNodes()+two.NumLeafNodes() == 2 })

	// Both sites receive the rejected connections of both relays.
	rejected := map[federation.SiteID]*natsgo.Subscription{}
	for _, n := range []node{b, c} {
		sub, err := n.nc.SubscribeSync(subject.AllRefused)
		if err != nil {
			t.Fatal(err)
		}
		rejected[n.site] = sub
	}
	for site, relayAddr := range map[string]string{"site-x": oneAt, "site-y": twoAt} {
		id := federation.SiteID(site)
		r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: id, Hubs: []string{relayAddr}}, enrolLate(t, a, id), nil)
		for receiver, sub := range rejected {
			natstest.Eventually(t, string(receiver)+" receives the rejection of "+site, func() bool {
				m, err := sub.NextMsg(20 * time.Millisecond)
				return err == nil && strings.Contains(string(m.Data), `"name":"`+site+`"`)
			})
		}
	}

	s := createStream(t, b.end, "site-c")
	respond(t, b.end, subject.Echo("site-b"), "site-b")
	exchange := func() {
		t.Helper()
		natstest.Eventually(t, "site-b responds to an echo", func() bool {
			m, err := c.nc.Request(subject.Echo("site-b"), nil, time.Second)
			return err == nil && string(m.Data) == "site-b"
		})
	}
	exchange()
	if err := acknowledge(c.end, "site-b", pull(t, b.end, c.end, "site-c")); err != nil {
		t.Error(err)
	}
	two.Shutdown()
	two.WaitForShutdown()
	natstest.Eventually(t, "both sites are connected to the remaining relay",
		func() bool { return one.NumLeafNodes() == 2 })
	exchange()
	publishAlert(t, b.end)
	if err := acknowledge(c.end, "site-b", pull(t, b.end, c.end, "site-c")); err != nil {
		t.Error(err)
	}
	if n := pending(t, s, "site-c"); n != 0 {
		t.Errorf("site-b has %d unacknowledged alerts", n)
	}
}

// enrolLate enrols a site after the relays were configured, so that they reject its certificate.
func enrolLate(t *testing.T, a *authority.Authority, site federation.SiteID) pair {
	t.Helper()
	issued, err := a.Enrol(site, nil, time.Now(), day)
	if err != nil {
		t.Fatal(err)
	}
	return writePair(t, issued)
}

// A server in the cluster of the relays receives all subjects, so the certificate of a site must not be accepted there.
func TestRelayRejectsRouteFromSite(t *testing.T) {
	t.Parallel()
	r, pairs := newRealm(t, "site-c")
	one, _ := startRelay(t, r.Authority, nats.Server{Name: "relay-1"}, r.peers())
	o := &server.Options{ServerName: "relay-2", Host: "127.0.0.1", Port: -1}
	o.Cluster.Name, o.Cluster.Host, o.Cluster.Port = "auroramesh", "127.0.0.1", -1
	o.Cluster.TLSConfig = r.config(t, pairs["site-c"])
	o.Routes = server.RoutesFromStr("tls://" + one.ClusterAddr().String())
	log := &logRecorder{}
	one.SetLoggerV2(log, false, false, false)
	natstest.StartPlain(t, o)
	natstest.Eventually(t, "the connection is rejected",
		func() bool { return log.has("authentication error") || log.has("Authorization") })
	if n := one.NumRoutes(); n != 0 {
		t.Errorf("the relay has %d routes, want none", n)
	}
}
