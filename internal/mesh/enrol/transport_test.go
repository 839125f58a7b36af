package enrol

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// hubName is in the certificate of the hub. Only the proxy knows it.
const hubName = "hub.invalid"

// hubAndSite is a running primary, and the directory of a site that it accepts.
type hubAndSite struct {
	t             *testing.T
	primary, site Dir
	hub           *server.Server
	address       string
}

func startHubAndSite(t *testing.T) *hubAndSite {
	t.Helper()
	m := &hubAndSite{t: t, primary: Dir(t.TempDir())}
	l := Layout{Hosts: []string{hubName}, Days: 1, ClientListen: "127.0.0.1:0", LeafnodeListen: "127.0.0.1:0"}
	m.must(m.primary.Init("site-a", l, time.Now()))
	m.hub = m.start(m.primary.File(nats.HubFile))
	ports, err := m.hub.Varz(nil)
	m.must(err)
	m.address = (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: ports.LeafNode.Port}).String()
	m.change(func(a *authority.Authority) error {
		m.site = Dir(siteDir(a, "site-b"))
		_, err := Enrol(a, "site-b", Layout{Hubs: []string{m.address}, Days: 1, ClientListen: l.ClientListen}, time.Now())
		return err
	})
	return m
}

func (m *hubAndSite) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *hubAndSite) start(file string) *server.Server {
	m.t.Helper()
	opts, err := server.ProcessConfigFile(file)
	m.must(err)
	opts.NoSigs = true
	s, err := hubdial.NewServer(opts)
	m.must(err)
	s.Start()
	m.t.Cleanup(s.Shutdown)
	natstest.Eventually(m.t, "the server runs", func() bool { return s.ReadyForConnections(time.Second) })
	return s
}

// change calls do, and reloads the hub.
func (m *hubAndSite) change(do func(*authority.Authority) error) {
	m.t.Helper()
	m.must(WithAuthority(m.primary.Authority(), do))
	m.must(m.hub.Reload())
}

func (m *hubAndSite) replace(file, from, to string) {
	m.t.Helper()
	m.must(rewrite(file, func(text string) string { return strings.ReplaceAll(text, from, to) }))
}

// proxy starts a proxy that needs a password and connects each name to the hub.
func (m *hubAndSite) proxy() *url.URL {
	const password = `p"a\s$s #ö`
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", r.Header.Get("Proxy-Authorization"))
		if _, got, _ := r.BasicAuth(); got != password {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		hub, err := net.Dial("tcp", m.address)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		site, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			m.t.Error(err)
			return
		}
		forward := func(to net.Conn, from io.Reader) {
			_, _ = io.Copy(to, from) // ends when one side closes
			to.Close()
		}
		go forward(hub, site)
		forward(site, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), hub))
	}))
	m.t.Cleanup(s.Close)
	return &url.URL{Scheme: "http", Host: s.Listener.Addr().String(), User: url.UserPassword("soc", password)}
}

func TestLinkWithProxyNeedsNoDNSForAddressFromReload(t *testing.T) {
	t.Parallel()
	m := startHubAndSite(t)
	remote := &server.RemoteLeafOpts{TLSHandshakeFirst: true}
	hubdial.SetProxy(remote, m.proxy())
	m.must(m.site.setTransport(remote))
	m.replace(m.site.File(nats.SiteFile), m.address, "old-.invalid:443")
	leaf := m.start(m.site.File(nats.LeafFile))
	m.replace(m.site.File(nats.SiteFile), "old-.invalid", hubName)
	m.must(leaf.Reload())
	natstest.Eventually(t, "the site is connected", func() bool { return m.hub.NumLeafNodes() == 1 })
	cert, err := m.site.Probe(t.Context(), hubName+":443")
	m.must(err)
	m.must(cert.VerifyHostname(hubName))

	m.must(m.site.setTransport(new(server.RemoteLeafOpts)))
	if remote, err = m.site.Remote(); err != nil || remote.TLSHandshakeFirst || remote.Proxy.URL != "" {
		t.Errorf("a join without proxy and TLS first leaves %+v: %v", remote, err)
	}
}

func TestUpgradedHubAcceptsSitesThatBeginWithTLSAndOthers(t *testing.T) {
	t.Parallel()
	m := startHubAndSite(t)
	m.replace(m.primary.File(nats.HubFile), "handshake_first", "# handshake_first")
	m.must(m.hub.Reload())
	probe := func(first bool) error {
		m.must(m.site.setTransport(&server.RemoteLeafOpts{TLSHandshakeFirst: first}))
		_, err := m.site.Probe(t.Context(), m.address)
		return err
	}
	if probe(true) == nil {
		t.Error("the old hub accepts a connection that begins with TLS")
	}
	for _, want := range []string{m.primary.File(nats.HubFile), ""} {
		m.change(func(a *authority.Authority) error {
			changed, err := AcceptTLSFirst(a, "site-a")
			if changed != want {
				t.Errorf("changed %q, want %q", changed, want)
			}
			return err
		})
	}
	m.must(probe(true))
	m.must(probe(false))
}

func TestCheckNamesWhyConnectionFails(t *testing.T) {
	t.Parallel()
	m := startHubAndSite(t)
	m.start(m.site.File(nats.LeafFile))
	natstest.Eventually(t, "the site is connected", func() bool { return m.hub.NumLeafNodes() == 1 })
	before, err := m.hub.Leafz(nil)
	m.must(err)
	type remote = *server.RemoteLeafOpts
	ctx, now, proxy := t.Context(), time.Now(), m.proxy()
	check := func(want federation.ConnectionReason, at time.Time, change func(remote)) {
		t.Helper()
		r, err := m.site.Remote()
		m.must(err)
		r.TLSHandshakeFirst = true
		change(r)
		if got := hubdial.Check(ctx, r, at)[0]; (got == nil) != (want == "") || got != nil && got.Reason != want {
			t.Errorf("got %+v, want the reason %q", got, want)
		}
	}
	check("", now, func(remote) {})
	check("", now, func(r remote) { r.TLSHandshakeFirst = false; hubdial.SetProxy(r, proxy) })
	if m.hub.GetLeafNode(before.Leafs[0].ID) == nil {
		t.Error("the check has replaced the connection of the site")
	}
	// Go asks no DNS server for a label that ends with a hyphen.
	check(federation.ConnectionNameNotResolved, now, func(r remote) { r.URLs[0].Host = "x-.invalid" })
	check(federation.ConnectionRefused, now, func(r remote) { r.URLs[0].Host = natstest.ClosedAddress(t) })
	check(federation.ConnectionProxy, now, func(r remote) { hubdial.SetProxy(r, proxy); r.Proxy.Password = "wrong" })
	check(federation.ConnectionWrongName, now, func(r remote) { hubdial.SetProxy(r, proxy); r.URLs[0].Host = "x-.invalid" })
	check(federation.ConnectionOtherMesh, now, func(r remote) { r.TLSConfig.RootCAs = x509.NewCertPool() })
	for want, at := range map[federation.ConnectionReason]time.Time{
		federation.ConnectionExpired: now.AddDate(0, 0, 2), federation.ConnectionNotYetValid: now.AddDate(0, 0, -2),
	} {
		check(want, at, func(remote) {})
		check(want, at, func(r remote) { // the certificate of the hub
			r.TLSConfig.Certificates, r.TLSConfig.Time = nil, func() time.Time { return at }
		})
	}
	m.replace(m.primary.File(nats.AccessFile), "site-b", "site-x")
	m.must(m.hub.Reload())
	check(federation.ConnectionRevoked, now, func(remote) {})

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	m.must(err)
	defer silent.Close()
	ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	check(federation.ConnectionTimeout, now, func(r remote) {
		r.URLs[0].Host, r.TLSHandshakeFirst = silent.Addr().String(), false
	})
}

func TestParseProxyRejectsInvalidURLWithoutShowingPassword(t *testing.T) {
	for _, text := range []string{"socks5://u:secret@p:1", "http://secret@p", "u:secret%@p", "http://u:1/secret@p", ":80"} {
		if _, err := hubdial.ParseProxy("--proxy", text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s gives the error %v", text, err)
		}
	}
}
