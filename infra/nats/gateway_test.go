package nats_test

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// regions contains two regions with one relay each, and a gateway between them that a test can interrupt.
type regions struct {
	realm
	pairs            map[federation.SiteID]pair
	north, south     *server.Server
	northAt, southAt string // addresses at which the relays accept sites
	proxies          []*linkproxy.Proxy
}

func newRegions(t *testing.T, sites ...federation.SiteID) regions {
	t.Helper()
	r := regions{}
	r.realm, r.pairs = newRealmWithoutServer(t, sites...)
	region := func(name string, others ...nats.Gateway) (*server.Server, string, string) {
		listen := freeAddress(t)
		p := natstest.LinkProxy(t, listen)
		r.proxies = append(r.proxies, p)
		s, at := startRelay(t, r.Authority, nats.Server{Name: name + "-1", Region: name, GatewayListen: listen,
			GatewayAdvertise: p.Addr(), Gateways: others}, r.peers())
		return s, at, p.Addr()
	}
	var at string
	r.north, r.northAt, at = region("north")
	r.south, r.southAt, _ = region("south", nats.Gateway{Region: "north", Hosts: []string{at}})
	r.awaitGateway(t)
	return r
}

var usedPorts atomic.Int32

// freeAddress returns an unused address on loopback. Its port is outside the ranges of other packages and of outgoing
// connections, which could take it before the server starts.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 200 {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 19_800+usedPorts.Add(1)%200))
		if err == nil {
			l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no port from 19800 to 19999 is free")
	return ""
}

// awaitGateway waits until the gateway is connected in both directions.
func (r regions) awaitGateway(t *testing.T) {
	t.Helper()
	natstest.Eventually(t, "the regions are connected", func() bool {
		return r.north.NumOutboundGateways() == 1 && r.south.NumOutboundGateways() == 1
	})
}

// cut interrupts the gateway and waits until both relays have noticed it.
func (r regions) cut(t *testing.T) {
	t.Helper()
	for _, p := range r.proxies {
		p.Set(linkproxy.Cut)
	}
	natstest.Eventually(t, "the gateway is interrupted", func() bool {
		return r.north.NumOutboundGateways() == 0 && r.south.NumOutboundGateways() == 0
	})
}

// heal restores the gateway.
func (r regions) heal(t *testing.T) {
	t.Helper()
	for _, p := range r.proxies {
		p.Set(linkproxy.Pass)
	}
	r.awaitGateway(t)
}

// site runs the server of a site that connects to a relay.
func (r regions) site(t *testing.T, id federation.SiteID, hub string) node {
	t.Helper()
	n := r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: id, Hubs: []string{hub}}, r.pairs[id], nil)
	natstest.Eventually(t, string(id)+" is connected", func() bool { return n.server.NumLeafNodes() == 1 })
	return n
}

// awaitEcho sends echo requests to a site until one returns the expected error, or succeeds if want is nil.
func awaitEcho(t *testing.T, from end, to federation.SiteID, want error) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprintf("an echo request to %s returns the error %v", to, want), func() bool {
		_, err := from.nc.Request(subject.Echo(to), nil, time.Second)
		return errors.Is(err, want)
	})
}

func TestSiteIsNotifiedOfLeafnodeRejectedInOtherRegion(t *testing.T) {
	t.Parallel()
	r := newRegions(t, "site-b")
	b := r.site(t, "site-b", r.northAt)
	rejected, err := b.nc.SubscribeSync(subject.AllRefused)
	if err != nil {
		t.Fatal(err)
	}
	r.start(t, nats.LeafFile, nats.Leaf, nats.Server{Site: "site-x", Hubs: []string{r.southAt}},
		enrolLate(t, r.Authority, "site-x"), nil)
	natstest.Eventually(t, "site-b receives the rejection of site-x", func() bool {
		m, err := rejected.NextMsg(20 * time.Millisecond)
		return err == nil && strings.Contains(string(m.Data), `"name":"site-x"`)
	})
}

// A gateway receives all subjects, so the certificate of a site must not be accepted there.
func TestRelayRejectsGatewayFromSite(t *testing.T) {
	t.Parallel()
	r := newRegions(t, "site-b")
	o := &server.Options{ServerName: "east-1"}
	o.Gateway.Name, o.Gateway.Host, o.Gateway.Port = "east", "127.0.0.1", -1
	o.Gateway.TLSConfig, o.Gateway.TLSTimeout = r.config(t, r.pairs["site-b"]), 5
	o.Gateway.Gateways = []*server.RemoteGatewayOpts{
		{
			Name: "north", TLSConfig: o.Gateway.TLSConfig, TLSTimeout: 5,
			URLs: server.RoutesFromStr("tls://" + r.proxies[0].Addr()),
		},
	}
	log := &logRecorder{}
	r.north.SetLoggerV2(log, false, false, false)
	natstest.StartPlain(t, o)
	natstest.Eventually(t, "the connection is rejected",
		func() bool { return log.has("authentication error") || log.has("Authorization") })
	z, err := r.north.Gatewayz(&server.GatewayzOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(z.InboundGateways["east"])+len(z.OutboundGateways)-1 != 0 {
		t.Errorf("the relay has gateways from %v and to %v", z.InboundGateways, z.OutboundGateways)
	}
}

// If a gateway is interrupted, the relay tells its sites that the subscribers in the other region are gone. So their
// links are down at once, as if a leafnode were interrupted. This needs nats-server 2.15.3.
func TestRequestHasNoRespondersWhileGatewayIsInterrupted(t *testing.T) {
	t.Parallel()
	r := newRegions(t, "site-b", "site-c")
	b, c := r.site(t, "site-b", r.northAt), r.site(t, "site-c", r.southAt)
	respond(t, c.end, subject.Echo("site-c"), "site-c")
	awaitEcho(t, b.end, "site-c", nil)
	r.cut(t)
	awaitEcho(t, b.end, "site-c", natsgo.ErrNoResponders)
	r.heal(t)
	awaitEcho(t, b.end, "site-c", nil)
	c.server.Shutdown()
	natstest.Eventually(t, "site-c is disconnected", func() bool { return r.south.NumLeafNodes() == 0 })
	awaitEcho(t, b.end, "site-c", natsgo.ErrNoResponders)
	b.server.Shutdown()
	awaitEcho(t, r.site(t, "site-b", r.northAt).end, "site-c", natsgo.ErrNoResponders)
}

func TestRequestToStoppedSiteInOtherRegionHasNoResponders(t *testing.T) {
	t.Parallel()
	r := newRegions(t, "site-b", "site-c")
	b, c := r.site(t, "site-b", r.northAt), r.site(t, "site-c", r.southAt)
	respond(t, c.end, subject.Echo("site-c"), "site-c")
	awaitEcho(t, b.end, "site-c", nil)
	c.server.Shutdown()
	awaitEcho(t, b.end, "site-c", natsgo.ErrNoResponders)
}

// This shows why relays have no JetStream: servers with JetStream on both sides of a gateway form one JetStream
// cluster, even with different domains, and a change of a stream or consumer needs a majority of them. With one server
// in each of two regions, there is no majority while the gateway is interrupted.
func TestJetStreamServersFormOneClusterAcrossGateway(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	at := map[string]string{"north": freeAddress(t), "south": freeAddress(t)}
	var proxies []*linkproxy.Proxy
	var remotes []*server.RemoteGatewayOpts
	for region, listen := range at {
		p := natstest.LinkProxy(t, listen)
		proxies = append(proxies, p)
		remotes = append(remotes, &server.RemoteGatewayOpts{Name: region, URLs: server.RoutesFromStr("nats://" + p.Addr())})
	}
	var servers []*server.Server
	for region, listen := range at {
		o, route, gateway := options(t, nats.DevHub), address(t, freeAddress(t)), address(t, listen)
		o.ServerName, o.JetStreamDomain, o.Port, o.StoreDir, o.LeafNode.Port = region+"-1", region, server.RANDOM_PORT, t.TempDir(), server.RANDOM_PORT
		o.Cluster.Name, o.Cluster.Host, o.Cluster.Port = region, "127.0.0.1", route.Port
		// JetStream does not start with a gateway but without a route
		o.Routes = server.RoutesFromStr("nats://" + route.String())
		o.Gateway.Name, o.Gateway.Host, o.Gateway.Port, o.Gateway.Gateways = region, "127.0.0.1", gateway.Port, remotes
		o.Gateway.Advertise = remotes[slices.IndexFunc(remotes,
			func(r *server.RemoteGatewayOpts) bool { return r.Name == region })].URLs[0].Host
		o.NoSigs, o.NoLog = true, true
		s, err := server.NewServer(o)
		if err != nil {
			t.Fatal(err)
		}
		s.Start() // it becomes ready only when both run
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		servers = append(servers, s)
	}
	leaders := func() (found int) {
		for _, s := range servers {
			z, err := s.Jsz(&server.JSzOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if z.Meta != nil && z.Meta.Size == len(servers) && z.Meta.Leader != "" {
				found++
			}
		}
		return found
	}
	natstest.Eventually(t, "a server is the leader", func() bool { return leaders() > 0 })
	for _, p := range proxies {
		p.Set(linkproxy.Cut)
	}
	natstest.Eventually(t, "there is no leader", func() bool { return leaders() == 0 })
}

func TestJetStreamOfServerWithGatewayNeedsRoute(t *testing.T) {
	t.Parallel()
	o := options(t, nats.DevHub)
	o.Port, o.LeafNode.Port, o.StoreDir, o.NoSigs = server.RANDOM_PORT, server.RANDOM_PORT, t.TempDir(), true
	o.Gateway.Name, o.Gateway.Host, o.Gateway.Port = "north", "127.0.0.1", -1
	s, err := server.NewServer(o)
	if err != nil {
		t.Fatal(err)
	}
	log := &logRecorder{}
	s.SetLoggerV2(log, false, false, false)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	natstest.Eventually(t, "the server logs the error", func() bool { return log.has("Can't start JetStream") })
}

// address parses a TCP address.
func address(t *testing.T, at string) *net.TCPAddr {
	t.Helper()
	a, err := net.ResolveTCPAddr("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	return a
}
