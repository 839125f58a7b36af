//go:build linux

package faults_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	natsconf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMeshWithStandbyLosesNoAlert(t *testing.T) {
	t.Run("direct", func(t *testing.T) { runDirect(t, options{standby: true}) })
	t.Run("relay", func(t *testing.T) { runRelayed(t, true) })
}

// standbyID is the site that is the standby, if the mesh has one.
const standbyID = "site-b"

func standby(n *node) bool { return n.id == standbyID }

// foreignFaults returns the faults that belong only to the other kind of mesh.
func (m *mesh) foreignFaults() []string {
	if m.hasStandby {
		return []string{"hub-killed", "name-taken"} // replaced by primary-lost, and rejected without a certificate
	}
	return []string{"primary-lost", "primary-frozen", "standby-lost", "hubs-cut"}
}

// frozen suspends all processes of the site, so that its connections stay open but are silent.
func frozen(_ context.Context, _ *mesh, n *node, _ *rand.Rand) (func() error, error) {
	return suspend(n.everything())
}

// suspend stops programs with SIGSTOP. The returned function continues them.
func suspend(ps []*program) (func() error, error) {
	send := func(s syscall.Signal) error {
		return each(ps, func(p *program) error { return p.signal(s) })
	}
	return func() error { return send(syscall.SIGCONT) }, send(syscall.SIGSTOP)
}

// enrol creates the directory of a site with the commands of an operator. For a secondary site, it starts the primary.
func (m *mesh) enrol(binary string, n *node) {
	m.t.Helper()
	setup := []string{"init", n.id, "--host", "127.0.0.1", "--leafnode-listen", address(n.ports.leaf)}
	if leaf(n) {
		primary := m.sites[0]
		m.fatal(each(primary.everything(), start))
		natstest.Within(m.t, time.Minute, "the primary has sent a heartbeat", func() bool {
			top, err := primary.api.Topology(m.t.Context())
			return err == nil && len(top.Sites) > 0 && top.Sites[0].LastHeartbeatAt != nil
		})
		invite := []string{"invite", n.id, "--token-only", "--hub", n.line.Addr(), "--dir", primary.dir}
		setup = []string{"join"}
		if standby(n) {
			const host = "127.0.0.2" // the two hubs must not share a name
			invite = append(invite, "--standby", "--host", host, "--port", fmt.Sprint(n.ports.leaf))
			setup = append(setup, "--leafnode-listen", fmt.Sprint(host, ":", n.ports.leaf))
		}
		setup = append(setup, strings.TrimSpace(string(sitetest.Command(m.t, nil, binary, invite...))))
	}
	sitetest.Command(m.t, nil, binary, append(setup, "--dir", n.dir, "--listen", address(n.ports.nats),
		"--http-listen", address(n.ports.api), "--database-url", n.dsn)...)
	n.env = slices.Concat(n.env, sitetest.Settings(m.t, n.dir), []string{"AURORAMESH_DIR=" + n.dir}) // the last one wins
}

// deployedConfig returns the name and the text of the NATS configuration in the directory of the site.
func (n *node) deployedConfig() (name, text string, err error) {
	name = natsconf.LeafFile
	if hub(n) {
		name = natsconf.HubFile
	}
	data, err := os.ReadFile(filepath.Join(n.dir, name))
	return name, string(data), err
}

// connectedHub returns the site to which the NATS server of this site has connected, or "" if there is none.
func (n *node) connectedHub(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address(n.ports.monitor)+"/leafz", nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	var list struct {
		Leafs []struct {
			Name    string `json:"name"`
			IsSpoke bool   `json:"is_spoke"`
		} `json:"leafs"`
	}
	err = errors.Join(json.NewDecoder(response.Body).Decode(&list), response.Body.Close())
	for _, l := range list.Leafs {
		if l.IsSpoke {
			return l.Name, err
		}
	}
	return "", err
}

// awaitHub waits until site n is connected to the site want.
func (m *mesh) awaitHub(n, want *node) {
	m.t.Helper()
	natstest.Within(m.t, time.Minute, n.id+" is connected to "+want.id, func() bool {
		id, err := n.connectedHub(m.t.Context())
		return err == nil && id == want.id
	})
}

// logHubs logs each change of the hub of a site until the returned function is called.
func (m *mesh) logHubs(n *node) (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var wg sync.WaitGroup
	last, begun := m.sites[0].id, time.Now()
	wg.Go(func() {
		for backoff.Sleep(ctx, 500*time.Millisecond) == nil {
			if id, err := n.connectedHub(ctx); err == nil && id != "" && id != last { // a fault may have killed the server
				m.t.Logf("%6.1f s  %s has moved to %s", time.Since(begun).Seconds(), n.id, id)
				last = id
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

// proveFailover injects one fault of a hub after another. Each lasts until site-c has moved to the other hub and has
// exchanged alerts with it. The random schedule cannot require this, because its faults overlap.
func (m *mesh) proveFailover() {
	m.t.Helper()
	a, b, c := m.sites[0], m.sites[1], m.sites[2]
	for _, step := range []struct {
		fault        string
		at, from, to *node
	}{{"primary-lost", a, a, b}, {"hubs-cut", b, b, a}, {"primary-frozen", a, a, b}, {"standby-lost", b, b, a}} {
		if step.from == b {
			c.line.Set(linkproxy.Cut) // keeps it at the standby
		}
		m.awaitHub(b, a)
		m.awaitHub(c, step.from)
		m.exchangeAlerts(c, a)
		begun := time.Now()
		end, err := named(step.fault).begin(m.t.Context(), m, step.at, nil)
		m.fatal(err)
		c.line.Set(linkproxy.Pass)
		m.awaitHub(c, step.to)
		m.exchangeAlerts(c, step.to)
		m.t.Logf("%s: %s exchanged alerts with its new hub %s after %.1f s", step.fault, c.id, step.to.id,
			time.Since(begun).Seconds())
		m.fatal(end())
	}
	m.exchangeAlerts(c, b)
}

// exchangeAlerts raises an alert at each of two sites, and waits until it is at the other.
func (m *mesh) exchangeAlerts(x, y *node) {
	m.t.Helper()
	for from, to := range map[*node]*node{x: y, y: x} {
		a := m.load.next(from.id)
		a.Severity, a.TLP = federation.Critical, federation.TLPAmber
		natstest.Within(m.t, time.Minute, from.id+" accepts an alert", func() bool {
			_, _, _, err := from.api.Raise(m.t.Context(), a)
			return err == nil
		})
		natstest.Within(m.t, time.Minute, fmt.Sprintf("%q is at %s", a.Title, to.id), func() bool {
			ids, err := to.column(m.t.Context(), "SELECT id FROM alerts WHERE title = '"+a.Title+"'")
			return err == nil && len(ids) > 0
		})
	}
}
