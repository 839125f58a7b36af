//go:build linux

package deployed_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// machine is the machine of a site that runs with `auroramesh serve`, with the checks of this package.
type machine struct {
	*meshtest.Site
	*deployed
	t *testing.T
}

// newMachine returns a machine without a site. Its site will run in the process of the test.
func newMachine(t *testing.T, id string) *machine {
	t.Helper()
	needDeployed(t)
	m := &machine{Site: meshtest.NewSite(t, federation.SiteID(id)), deployed: &deployed{id: id}, t: t}
	m.Env = append(m.Env, "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "FEDERATION_RECONCILE_INTERVAL_SECONDS=5")
	m.api = []*apiclient.Client{client(t, m.HTTPAddress, "")}
	return m
}

// newProcess is [newMachine] for a site in a process of its own, which the test can kill or start with any flag.
func newProcess(t *testing.T, id string) *machine {
	t.Helper()
	m := newMachine(t, id)
	m.OwnProcess = true
	return m
}

// fails runs a command that must fail with an output that contains want, and must not change the site.
func (m *machine) fails(want string, args ...string) {
	m.t.Helper()
	before := m.files()
	out, err := m.Try(args...)
	if err == nil || !strings.Contains(out+err.Error(), want) {
		m.t.Errorf("%s at %s printed %q with the error %v, want an error with %q", args[0], m.id, out, err, want)
	}
	if after := m.files(); !maps.Equal(before, after) {
		m.t.Errorf("%s at %s changed the files from %v to %v", args[0], m.id, before, after)
	}
}

// files returns the hashes of the keys and settings of the site, by path.
func (m *machine) files() map[string]string {
	m.t.Helper()
	all := map[string]string{}
	m.walk(func(path string, content []byte) {
		if !strings.Contains(path, "jetstream") && !strings.Contains(path, "auroramesh.db") {
			all[path] = fmt.Sprintf("%.4x", sha256.Sum256(content))
		}
	})
	return all
}

// walk calls visit for each file in the directory of the site.
func (m *machine) walk(visit func(path string, content []byte)) {
	m.t.Helper()
	err := filepath.WalkDir(m.Dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var content []byte
			if content, err = meshtest.ReadFile(path); err == nil {
				visit(strings.TrimPrefix(path, m.Dir+"/"), content)
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // a running site deletes files
			return nil
		}
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// add lets a new site join the mesh of this primary, and starts it. The flags are those of the invitation.
func (m *machine) add(id string, flags ...string) *machine {
	m.t.Helper()
	return m.admit(newMachine(m.t, id), flags...)
}

// admit is [machine.add] for a given machine.
func (m *machine) admit(other *machine, flags ...string) *machine {
	m.t.Helper()
	other.Join(m.Site, flags...)
	other.Serve()
	return other
}

// raise creates a shared alert.
func (m *machine) raise(title string) {
	m.t.Helper()
	raises(m.t, m.deployed, 0, title)
}

// has waits until the site has exactly n alerts.
func (m *machine) has(n int) {
	m.t.Helper()
	natstest.Within(m.t, sitetest.Timeout, fmt.Sprintf("%s has %d alerts", m.id, n), func() bool {
		page, err := m.api[0].Alerts(m.t.Context(), ask.AlertFilter{})
		if err == nil && page.Total > n {
			m.t.Fatalf("%s has %d alerts, want %d", m.id, page.Total, n)
		}
		return err == nil && page.Total == n
	})
}

// isHealthy waits until doctor finds no problem.
func (m *machine) isHealthy() {
	m.t.Helper()
	var out string
	var err error
	defer func() {
		if err != nil {
			m.t.Logf("doctor at %s printed:\n%s", m.id, out)
		}
	}()
	natstest.Within(m.t, sitetest.Timeout, "doctor finds no problem at "+m.id, func() bool {
		out, err = m.Try("doctor")
		return err == nil
	})
}

// hasPinned checks that the site has pinned the signing key of another site without trusting its first message.
func (m *machine) hasPinned(other *machine) {
	m.t.Helper()
	key, pinned := strings.TrimSpace(other.Run("identity", "show")), m.Run("peer-key", "list")
	if !regexp.MustCompile(other.id + ` .*` + key + ` .*` + string(federation.Administrator)).MatchString(pinned) {
		m.t.Errorf("%s has not pinned the key %s of %s:\n%s", m.id, key, other.id, pinned)
	}
}

func TestSingleSitesBecomeMeshWithTheirData(t *testing.T) {
	t.Parallel()
	a, b := newProcess(t, "site-a"), newProcess(t, "site-b")
	for _, m := range []*machine{a, b} {
		printed := m.Serve(append(m.AddressFlags(), "--site", m.id)...)
		_, port, _ := net.SplitHostPort(m.HTTPAddress)
		for _, want := range []string{"Console: http://localhost:" + port, "auroramesh init " + m.id} {
			if !strings.Contains(printed, want) {
				t.Errorf("serve printed %q, want %q", printed, want)
			}
		}
		m.raise("raised alone at " + m.id)
		m.fails("cannot listen", "serve")
		m.fails("is a single site", "invite", "site-c")
		m.Stop()
	}
	a.fails("contains the site site-a, not site-x", "init", "site-x")
	a.Init()
	a.fails("already a primary", "init", "site-a")
	token := a.Invite("site-b") // before the start
	a.Serve()
	b.Run("join", token)
	b.Serve()
	c := a.add("site-c")
	c.raise("raised at site-c")
	for _, m := range []*machine{a, b, c} {
		m.has(3)
		m.isHealthy()
	}
	if out := b.Run("alerts"); !strings.Contains(out, "raised at site-c") {
		t.Errorf("the command does not find the API of site-b: %s", out)
	}
	b.hasPinned(a)
	a.hasPinned(b)
	b.fails("run this command at site-a", "invite", "site-d")
	a.fails("add --again", "invite", "site-b")
	a.fails("creates its own keys", "authority", "rotate", "site-b")

	secrets := map[string]string{}
	b.walk(func(path string, content []byte) {
		if strings.HasSuffix(path, ".key") || strings.HasSuffix(path, ".nk") {
			secrets[path] = regexp.MustCompile(`[\w+/]{40,}\s*(\S*)`).FindString(string(content))
		}
	})
	if len(secrets) != 4 {
		t.Errorf("site-b has the private keys %v, want four", maps.Keys(secrets))
	}
	a.walk(func(path string, content []byte) {
		for name, secret := range secrets {
			if strings.Contains(string(content), secret) {
				t.Errorf("%s at the primary contains %s of site-b", path, name)
			}
		}
	})
}

func TestServeRequiresKeysAndTLSIfOtherMachinesReachIt(t *testing.T) {
	t.Parallel()
	m := newProcess(t, "site-a")
	_, port, _ := net.SplitHostPort(m.HTTPAddress)
	m.UseDefaultSignIn()
	printed := m.Serve("--site", m.id, "--listen", m.NATSAddress, "--http-listen", "0.0.0.0:"+port, "--without", "notify")
	if strings.Contains(printed, "amk_") || !strings.Contains(printed, "https://localhost:"+port) {
		t.Fatalf("serve printed %q, want an address with https and no key", printed)
	}
	m.Run("alerts")
	if _, err := m.Try("simulate", "--api-key", "made-up"); err == nil ||
		!strings.Contains(err.Error(), fmt.Sprint(": exit status ", fault.Unauthorized.ExitCode())) {
		t.Errorf("a sensor without a key gives %v, want that a key is required", err)
	}
	if _, err := m.api[0].Topology(t.Context()); err == nil || fault.Is(err, fault.Unauthorized) {
		t.Error("the API answers without TLS")
	}
	m.fails("no replica of the function notify", "doctor")
	m.Stop()
	m.Serve()
	m.isHealthy()
}
