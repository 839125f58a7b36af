package enrol_test

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// long is the timeout of every wait, for a busy machine.
const long = 30 * time.Second

// mesh is an authority with the running server of its primary.
type mesh struct {
	dir  string
	hub  *server.Server
	url  string // for clients of the hub
	leaf string // HOST:PORT for leafnodes
}

func layout() enrol.Layout {
	return enrol.Layout{ClientListen: "127.0.0.1:0", HTTPListen: "127.0.0.1:0", Days: 90}
}

func newMesh(t *testing.T) mesh {
	t.Helper()
	m := mesh{dir: filepath.Join(t.TempDir(), "sites")}
	p := layout()
	p.LeafnodeListen = "127.0.0.1:0"
	dir, err := enrol.Init(m.dir, "site-a", p, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	m.hub = run(t, filepath.Join(dir, nats.HubFile))
	vars, err := m.hub.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	m.url, m.leaf = m.hub.ClientURL(), net.JoinHostPort("127.0.0.1", fmt.Sprint(vars.LeafNode.Port))
	return m
}

// run starts a NATS server with a configuration file.
func run(t *testing.T, file string) *server.Server {
	t.Helper()
	o, err := server.ProcessConfigFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return natstest.StartOptions(t, o)
}

func (m mesh) with(t *testing.T, do func(*authority.Authority) error) {
	t.Helper()
	a, err := authority.Open(m.dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(do(a), a.Close()); err != nil {
		t.Fatal(err)
	}
}

// enrolled enrols a site and returns its directory.
func (m mesh) enrolled(t *testing.T, id federation.SiteID) (dir string) {
	t.Helper()
	m.with(t, func(a *authority.Authority) (err error) {
		p := layout()
		p.Hubs = []string{m.leaf}
		if dir, err = enrol.Enrol(a, id, p, time.Now()); err != nil {
			return err
		}
		_, err = enrol.Apply(t.Context(), a, "site-a", m.url, time.Now())
		return err
	})
	return dir
}

// connections returns the connection IDs of the hub's leafnodes by server name.
func (m mesh) connections(t *testing.T) map[string]uint64 {
	t.Helper()
	z, err := m.hub.Leafz(&server.LeafzOptions{})
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]uint64{}
	for _, l := range z.Leafs {
		ids[l.Name] = l.ID
	}
	return ids
}

func (m mesh) joins(t *testing.T, id, dir string) *server.Server {
	t.Helper()
	s := run(t, filepath.Join(dir, nats.LeafFile))
	natstest.Within(t, long, id+" has joined", func() bool { return m.connections(t)[id] != 0 })
	return s
}

func TestApplyDisconnectsOnlyRevokedSite(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	m.joins(t, "site-b", m.enrolled(t, "site-b"))
	before := m.connections(t)["site-b"]
	c := m.joins(t, "site-c", m.enrolled(t, "site-c"))
	if after := m.connections(t)["site-b"]; after != before {
		t.Errorf("site-b was connection %d and is %d after site-c was enrolled", before, after)
	}
	rejected := m.rejections(t)
	m.with(t, func(a *authority.Authority) error {
		if err := enrol.Revoke(a, "site-c", time.Now()); err != nil {
			return err
		}
		done, err := enrol.Apply(t.Context(), a, "site-a", m.url, time.Now())
		if err == nil && (len(done.Cut) != 1 || !strings.HasPrefix(done.Cut[0], "spiffe://auroramesh/site/site-c/")) {
			t.Errorf("Apply disconnected %q", done.Cut)
		}
		return err
	})
	natstest.Within(t, long, "site-c is disconnected", func() bool { return m.connections(t)["site-c"] == 0 })
	natstest.Within(t, long, "the functions of the primary are notified of the rejected leafnode", func() bool {
		msg, err := rejected.NextMsg(20 * time.Millisecond)
		return err == nil && strings.Contains(string(msg.Data), `"name":"site-c"`)
	})
	if n := c.NumLeafNodes(); n != 0 {
		t.Errorf("site-c has %d leafnodes", n)
	}
	if after := m.connections(t)["site-b"]; after != before {
		t.Errorf("site-b was connection %d and is %d after site-c was disconnected", before, after)
	}
	c.Shutdown()
	c.WaitForShutdown()
	m.joins(t, "site-c", m.enrolled(t, "site-c")) // again, with a new certificate
}

// rejections subscribes to the notifications about rejected leafnodes that the functions of the primary receive.
func (m mesh) rejections(t *testing.T) *natsgo.Subscription {
	t.Helper()
	dir := filepath.Join(m.dir, "site-a")
	key, err := natsgo.NkeyOptionFromSeed(filepath.Join(dir, "functions.nk"))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := natsgo.Connect(m.url, key, natsgo.RootCAs(filepath.Join(dir, "ca.crt")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	sub, err := nc.SubscribeSync(subject.Refused)
	if err != nil {
		t.Fatal(err)
	}
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	return sub
}

func TestApplyDisconnectsOldCertificateOnlyAfterGracePeriod(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	dir := m.enrolled(t, "site-b")
	leaf := m.joins(t, "site-b", dir)
	before := m.connections(t)["site-b"]
	begun := time.Now()
	m.with(t, func(a *authority.Authority) error {
		if _, err := enrol.Rotate(a, "site-b", 90, time.Hour, begun); err != nil {
			return err
		}
		done, err := enrol.Apply(t.Context(), a, "site-a", m.url, begun)
		if len(done.Cut) != 0 {
			t.Errorf("Apply disconnected %q during the grace period", done.Cut)
		}
		return err
	})
	if err := leaf.Reload(); err != nil { // the site now uses its new certificate
		t.Fatal(err)
	}
	if after := m.connections(t)["site-b"]; after != before {
		t.Errorf("site-b was connection %d and is %d after its certificate was rotated", before, after)
	}
	m.with(t, func(a *authority.Authority) error { // after the grace period
		done, err := enrol.Apply(t.Context(), a, "site-a", m.url, begun.Add(2*time.Hour))
		if len(done.Cut) != 1 {
			t.Errorf("Apply disconnected %q, want the connection with the old certificate", done.Cut)
		}
		return err
	})
	natstest.Within(t, long, "site-b is back with its new certificate", func() bool {
		now := m.connections(t)["site-b"]
		return now != 0 && now != before
	})
	m.with(t, func(a *authority.Authority) error {
		done, err := enrol.Apply(t.Context(), a, "site-a", m.url, begun.Add(2*time.Hour))
		if len(done.Cut) != 0 {
			t.Errorf("Apply disconnected %q with the new certificate", done.Cut)
		}
		return err
	})
}

func TestServerCertificateRotationKeepsConnections(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	dir := m.enrolled(t, "site-b")
	m.joins(t, "site-b", dir)
	before := m.connections(t)["site-b"]
	m.with(t, func(a *authority.Authority) error {
		if _, err := enrol.Rotate(a, "site-a", 90, 0, time.Now()); err != nil {
			return err
		}
		_, err := enrol.Apply(t.Context(), a, "site-a", m.url, time.Now())
		return err
	})
	if after := m.connections(t)["site-b"]; after != before {
		t.Errorf("site-b was connection %d and is %d", before, after)
	}
	m.joins(t, "site-c", m.enrolled(t, "site-c"))
}

// The NATS server of the primary accepts its files after the change to a leafnode, with the settings that people added.
func TestPrimaryKeepsServerSettingsWhenItBecomesLeafnode(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "sites")
	site, err := enrol.Init(dir, "site-a", enrol.Layout{StoreDir: t.TempDir(), Days: 90}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.OpenFile(filepath.Join(site, nats.SiteFile), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteString("AURORA_COMPRESSION: off\nmax_payload: 8MB\nAURORA_CLIENT_LISTEN: \"127.0.0.1:4333\"\n")
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	m := mesh{dir: dir}
	m.with(t, func(a *authority.Authority) error {
		if _, err := enrol.Relay(a, "relay-1", enrol.Layout{Hosts: []string{"r.example.org"}, Days: 90},
			time.Now()); err != nil {
			return err
		}
		_, err := enrol.Enrol(a, "site-a", enrol.Layout{Days: 90}, time.Now())
		return err
	})
	o, err := server.ProcessConfigFile(filepath.Join(site, nats.LeafFile))
	if err != nil {
		t.Fatal(err)
	}
	if o.MaxPayload != 8<<20 || o.Port != 4333 {
		t.Errorf("the server has a maximum payload of %d bytes and listens on port %d", o.MaxPayload, o.Port)
	}
	if len(o.LeafNode.Remotes) != 1 || o.LeafNode.Remotes[0].URLs[0].Host != "r.example.org:7422" {
		t.Errorf("the server connects to %+v", o.LeafNode.Remotes)
	}
}

func TestConcurrentEnrolKeepsAllSites(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			a, err := authority.Open(m.dir)
			if err != nil {
				t.Error(err)
				return
			}
			p := layout()
			p.Hubs = []string{m.leaf}
			_, err = enrol.Enrol(a, federation.SiteID(fmt.Sprintf("site-%d", i)), p, time.Now())
			if err := errors.Join(err, a.Close()); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	m.with(t, func(a *authority.Authority) error {
		if n := len(enrol.Statuses(a, time.Now())); n != 9 {
			t.Errorf("%d sites are listed, want 9", n)
		}
		return nil
	})
	text, err := os.ReadFile(filepath.Join(m.dir, "site-a", nats.AccessFile))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), "spiffe://auroramesh/site/site-"); n != 8 {
		t.Errorf("sites.conf has %d sites, want 8", n)
	}
}

func TestConnectWaitsForSlowHandshake(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	dir := enrol.Dir(filepath.Join(m.dir, "site-a"))
	key, err := natsgo.NkeyOptionFromSeed(dir.File("functions.nk"))
	if err != nil {
		t.Fatal(err)
	}
	line := natstest.LinkProxy(t, m.hub.Addr().String())
	line.Delay(natsgo.DefaultTimeout / 5) // the handshake crosses the line five times
	nc, err := dir.Connect("tls://"+line.Addr(), key)
	if err != nil {
		t.Fatal(err)
	}
	nc.Close()
}

func TestApplyReportsStoppedServerAsUnavailable(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	m.hub.Shutdown()
	m.hub.WaitForShutdown()
	m.with(t, func(a *authority.Authority) error {
		if _, err := enrol.Apply(t.Context(), a, "site-a", m.url, time.Now()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("the error is %v", err)
		}
		return nil
	})
}

func TestApplyFailsUntilUpdateCopyWritesAccessFile(t *testing.T) {
	t.Parallel()
	m := mesh{dir: filepath.Join(t.TempDir(), "sites")}
	p := layout()
	p.LeafnodeListen, p.At = "127.0.0.1:0", filepath.Join(t.TempDir(), "etc")
	dir, err := enrol.Init(m.dir, "site-a", p, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(p.At, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	url := run(t, filepath.Join(p.At, nats.HubFile)).ClientURL()
	m.with(t, func(a *authority.Authority) error {
		site := layout()
		site.Hubs = []string{"127.0.0.1:7422"}
		if _, err := enrol.Enrol(a, "site-b", site, time.Now()); err != nil {
			return err
		}
		if _, err := enrol.Apply(t.Context(), a, "site-a", url, time.Now()); !fault.Is(err, fault.Unavailable) {
			t.Errorf("before the copy was updated: %v", err)
		}
		if _, err := enrol.UpdateCopy(a, "site-a", m.dir, time.Now()); !fault.Is(err, fault.Invalid) {
			t.Errorf("another directory: %v", err)
		}
		want := []string{filepath.Join(p.At, nats.AccessFile)}
		for _, at := range []string{"", p.At} { // the second time after a change
			written, err := enrol.UpdateCopy(a, "site-a", at, time.Now())
			if err != nil || !slices.Equal(written, want) {
				t.Errorf("UpdateCopy(%q) wrote %q with error %v, want %q", at, written, err, want)
			}
			if _, err := enrol.Apply(t.Context(), a, "site-a", url, time.Now()); err != nil {
				t.Errorf("after the copy was updated: %v", err)
			}
			if at == "" {
				if err := enrol.Revoke(a, "site-b", time.Now()); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func TestCertificateKeepsPreviousHostNamesUntilNextRotation(t *testing.T) {
	t.Parallel()
	m := mesh{dir: filepath.Join(t.TempDir(), "sites")}
	p := layout()
	p.Hosts = []string{"old.example.org"}
	dir, err := enrol.Init(m.dir, "site-a", p, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	valid := func(host string) bool {
		text, err := os.ReadFile(filepath.Join(dir, "server.crt"))
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		return cert.VerifyHostname(host) == nil
	}
	m.with(t, func(a *authority.Authority) error {
		if _, err := enrol.Enrol(a, "site-b", enrol.Layout{Hosts: []string{"b.example.org"}, Days: 90}, time.Now()); err != nil {
			return err
		}
		if _, _, err := enrol.Rename(a, "site-a", []string{"b.example.org"}, 90, time.Now()); !fault.Is(err, fault.Invalid) {
			t.Errorf("the name of another site: %v", err)
		}
		for _, name := range []string{"mistyped.example.org", "new.example.org"} {
			if _, _, err := enrol.Rename(a, "site-a", []string{name}, 90, time.Now()); err != nil {
				return err
			}
		}
		if !valid("new.example.org") || !valid("old.example.org") {
			t.Error("the certificate is not valid for both names")
		}
		if _, err := enrol.Rotate(a, "site-a", 90, 0, time.Now()); err != nil {
			return err
		}
		if !valid("new.example.org") || valid("old.example.org") {
			t.Error("after the next rotation the certificate is not valid for exactly the new name")
		}
		return nil
	})
}

// A relay on another machine reads a copy of its directory. Apply must fail until the new sites.conf is copied.
func TestApplyFailsUntilRelayHasNewAccessFile(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	p := layout()
	p.LeafnodeListen, p.ClusterListen, p.At = "127.0.0.1:0", "127.0.0.1:0", filepath.Join(t.TempDir(), "relay")
	var dir string
	m.with(t, func(a *authority.Authority) (err error) {
		dir, err = enrol.Relay(a, "relay-1", p, time.Now())
		return err
	})
	if err := os.CopyFS(p.At, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	o, err := server.ProcessConfigFile(filepath.Join(p.At, nats.RelayFile))
	if err != nil {
		t.Fatal(err)
	}
	url := natstest.StartPlain(t, o).ClientURL()
	m.with(t, func(a *authority.Authority) error {
		apply := func() error {
			_, err := enrol.Apply(t.Context(), a, "relay-1", url, time.Now())
			return err
		}
		if err := apply(); err != nil {
			t.Errorf("without a change: %v", err)
		}
		for _, id := range []federation.SiteID{"site-b", "site-c"} {
			site := layout()
			site.Hubs = []string{m.leaf}
			if _, err := enrol.Enrol(a, id, site, time.Now()); err != nil {
				return err
			}
			file := filepath.Join(dir, nats.AccessFile)
			want := "relay-1 does not use " + file + ": copy that file to " + filepath.Join(p.At, nats.AccessFile)
			if err := apply(); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), want) {
				t.Errorf("after %s was enrolled the error is %v, without %q", id, err, want)
			}
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(p.At, nats.AccessFile), text, 0o600); err != nil {
				return err
			}
			if err := apply(); err != nil {
				t.Errorf("after the file with %s was copied: %v", id, err)
			}
		}
		return nil
	})
}
