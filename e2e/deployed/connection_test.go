//go:build linux

package deployed_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// inOwnNetwork reports whether the test runs in namespaces of its own, which have only loopback, no DNS and a free
// port 443. Otherwise it runs the test there.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	const inside = "DEPLOYED_IN_OWN_NETWORK"
	ip := testprogram.Find(t, "ip")
	if os.Getenv(inside) != "" {
		sitetest.Command(t, nil, ip, "link", "set", "lo", "up")
		return true
	}
	out, err := sitetest.Try(t, append(os.Environ(), inside+"=1"), testprogram.Find(t, "unshare"),
		"--map-root-user", "--net", "--mount", os.Args[0], "-test.run=^"+t.Name()+"$")
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// tempFile returns the path of a new file with the given text.
func tempFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// awaitLink waits for a link that meets a condition, and returns it.
func (m *machine) awaitLink(what string, ok func(federation.Link) bool) (link federation.Link) {
	m.t.Helper()
	natstest.Within(m.t, sitetest.Timeout, "a link of "+m.id+" "+what, func() bool {
		topology, err := m.api[0].Topology(m.t.Context())
		return err == nil && slices.ContainsFunc(topology.Links, func(l federation.Link) bool { link = l; return ok(l) })
	})
	return link
}

// explains waits until a link has the reason, and checks that topology, doctor and the console show the text.
func (m *machine) explains(reason federation.ConnectionReason, text string) {
	m.t.Helper()
	link := m.awaitLink("has the reason "+string(reason), func(l federation.Link) bool {
		return l.ConnectionError != nil && l.ConnectionError.Reason == reason
	})
	if out := m.Run("topology"); strings.Count(out, text) != 1 {
		m.t.Errorf("topology printed %s, want %q once", out, text)
	}
	m.fails(text, "doctor")
	response, err := http.Get("http://" + m.HTTPAddress + "/links/" + link.ID)
	if err != nil {
		m.t.Fatal(err)
	}
	defer response.Body.Close()
	if page, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(page), text) {
		m.t.Errorf("the page of the link lacks %q: %v, %s\n%s", text, err, response.Status, page)
	}
}

func TestSitesJoinThroughProxyWithoutDNSAndThroughPort443(t *testing.T) {
	t.Parallel()
	needDeployed(t)
	tinyproxy, haproxy := testprogram.Find(t, "tinyproxy"), testprogram.Find(t, "haproxy")
	if !inOwnNetwork(t) {
		return
	}
	a := newMachine(t, "site-a")
	a.Init("--host", "hub.test")
	a.ReplaceIn("nats-server.conf", "handshake_first", "# handshake_first") // as in version 0.3.0
	a.Serve()
	_, port, _ := net.SplitHostPort(a.LeafnodeAddress)
	sitetest.Start(t, a.Home, "haproxy", a.Env, haproxy, "-db", "-f", tempFile(t, `global
  maxconn 100
defaults
  mode tcp
  timeout connect 5s
  timeout client 1m
  timeout server 1m
frontend tls
  bind 127.0.0.1:443
  tcp-request inspect-delay 5s
  tcp-request content accept if { req.ssl_hello_type 1 }
  use_backend auroramesh if { req.ssl_sni -i hub.test localhost }
backend auroramesh
  server primary `+a.LeafnodeAddress+"\n"))
	// Only the proxy knows the name of the hub.
	proxy := sitetest.Start(t, a.Home, "tinyproxy", a.Env, testprogram.Find(t, "unshare"), "--mount", "sh", "-c",
		`mount --bind "$0" /etc/hosts && exec "$@"`, tempFile(t, "127.0.0.1 hub.test\n"),
		tinyproxy, "-d", "-c", tempFile(t, "Listen 127.0.0.1\nPort 3128\nTimeout 60\nBasicAuth soc secret\n"))

	const url = "http://soc:secret@127.0.0.1:3128"
	var sites []*machine
	for i, c := range []struct {
		invite, join, env string
		proxied           bool
	}{
		{"--hub hub.test:" + port, "--proxy " + url, "", true},
		{"--hub hub.test:443 --tls-first", "", "HTTPS_PROXY=" + url, true},
		{"--hub localhost:443 --tls-first", "", "", false},
	} {
		m := newMachine(t, fmt.Sprint("site-", i))
		args := slices.Concat([]string{"join", a.Invite(m.ID, strings.Fields(c.invite)...)}, strings.Fields(c.join), m.AddressFlags())
		out := string(sitetest.Command(t, slices.Concat(m.Env, strings.Fields(c.env)), sitetest.Program(m.t), args...))
		if strings.Contains(out, "uses the proxy") != c.proxied || strings.Contains(out, "secret") {
			t.Errorf("%+v: join printed %s", c, out)
		}
		m.Serve()
		m.raise("raised at " + m.id)
		sites = append(sites, m)
	}
	for _, m := range sites {
		m.has(len(sites))
		m.isHealthy()
	}

	sitetest.Command(t, nil, testprogram.Find(t, "mount"), "--bind", tempFile(t, "127.0.0.1 localhost hub.test\n"), "/etc/hosts")
	for id, env := range map[string][]string{
		"excluded":       {"HTTPS_PROXY=" + url, "NO_PROXY=.test"},
		"wrong-password": {"HTTPS_PROXY=http://soc:wrong@127.0.0.1:3128"},
	} {
		m := newMachine(t, id)
		m.Env = append(m.Env, env...)
		if out := m.Run("join", a.Invite(federation.SiteID(id), "--hub", "hub.test:"+port)); strings.Contains(out, "uses the proxy") {
			t.Errorf("with %v, join printed %s, want a direct connection", env, out)
		}
	}
	proxy.Kill(t)
	sites[0].explains(federation.ConnectionProxy, "no tunnel through the proxy")
}

func TestSiteExplainsWhyItCannotConnect(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.Init()
	a.Serve()
	b := a.admit(newProcess(t, "site-b")) // gets the signal for a reload
	crosses(t, a.deployed, b.deployed, 0, "before the faults")
	a.Stop()
	b.explains(federation.ConnectionRefused, "connection refused")

	other := strings.Replace(a.LeafnodeAddress, "127.0.0.1", "127.0.0.2", 1)
	move := func(from, to string) {
		a.ReplaceIn("site.conf", from, to)
		a.Serve()
		b.ReplaceIn("site.conf", from, to)
		b.Reload()
	}
	move(a.LeafnodeAddress, other)
	b.explains(federation.ConnectionWrongName, "not 127.0.0.2")
	b.awaitLink("has its present cause", func(l federation.Link) bool { return l.Cause == federation.TransportDisconnected })
	a.Stop()
	move(other, a.LeafnodeAddress)
	b.awaitLink("works", func(l federation.Link) bool { return l.Status == federation.Healthy && l.ConnectionError == nil })

	a.Run("authority", "revoke", "site-b")
	b.explains(federation.ConnectionRevoked, "rejects the certificate of this site")
}
