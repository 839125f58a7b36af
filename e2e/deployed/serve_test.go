//go:build linux

package deployed_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/sitetest"
)

// machine is the machine of a site that runs with `auroramesh serve`. The commands find the site in the directory of
// the user, so they need neither flags nor settings.
type machine struct {
	*deployed
	t           *testing.T
	programs    programs
	home, dir   string
	nats, http  string // addresses
	leafnodes   string // address at a primary
	serving     *sitetest.Process
	timesServed int
}

// newMachine returns a machine without a site.
func newMachine(t *testing.T, id string) *machine {
	t.Helper()
	if os.Getenv(wanted) == "" {
		t.Skip("SKIPPED, NOT RUN AS DEPLOYED: set " + wanted + "=1")
	}
	p, err := built()
	if err != nil {
		t.Fatal(err)
	}
	m := &machine{
		deployed: &deployed{id: id}, t: t, programs: p, home: t.TempDir(),
		nats: sitetest.FreeAddress(t), http: sitetest.FreeAddress(t), leafnodes: sitetest.FreeAddress(t),
	}
	m.dir = filepath.Join(m.home, ".config", "auroramesh", "site")
	m.env = []string{"HOME=" + m.home, "PATH=" + os.Getenv("PATH"), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2",
		"FEDERATION_RECONCILE_INTERVAL_SECONDS=5"}
	if _, err := os.Stat("/etc/auroramesh"); err == nil { // it would be found first
		m.env = append(m.env, "AURORAMESH_DIR="+m.dir)
	}
	m.api = []*apiclient.Client{client(t, m.http, "")}
	return m
}

// run runs a command that must succeed, and returns its standard output.
func (m *machine) run(args ...string) string {
	m.t.Helper()
	return string(sitetest.Command(m.t, m.env, m.programs.auroramesh, args...))
}

// fails runs a command that must fail with an output that contains want, and must not change the site.
func (m *machine) fails(want string, args ...string) {
	m.t.Helper()
	before := m.files()
	out, err := sitetest.Try(m.t, m.env, m.programs.auroramesh, args...)
	if err == nil || !strings.Contains(string(out)+err.Error(), want) {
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
	err := filepath.WalkDir(m.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var content []byte
			if content, err = os.ReadFile(path); err == nil {
				visit(strings.TrimPrefix(path, m.dir+"/"), content)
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

func (m *machine) addresses() []string { return []string{"--listen", m.nats, "--http-listen", m.http} }

// init makes the site the primary.
func (m *machine) init(flags ...string) {
	m.t.Helper()
	args := append([]string{"init", m.id, "--host", "127.0.0.1", "--leafnode-listen", m.leafnodes}, m.addresses()...)
	m.run(append(args, flags...)...)
}

// invite returns the token for a site.
func (m *machine) invite(id string, flags ...string) string {
	m.t.Helper()
	out := m.run(append([]string{"invite", id}, flags...)...)
	_, token, ok := strings.Cut(out, "\nauroramesh join ")
	if !ok {
		m.t.Fatalf("invite printed %q, want the command for the other site", out)
	}
	return strings.TrimSpace(token)
}

// add lets a new site join the mesh of this primary, and starts it.
func (m *machine) add(id string, flags ...string) *machine {
	m.t.Helper()
	other := newMachine(m.t, id)
	other.run(append([]string{"join", m.invite(id, flags...)}, other.addresses()...)...)
	other.serve()
	return other
}

// serve starts the site, and returns what it has printed until it runs.
func (m *machine) serve(flags ...string) (printed string) {
	m.t.Helper()
	m.timesServed++
	name := fmt.Sprintf("%s-%d", m.id, m.timesServed)
	m.serving = sitetest.Start(m.t, m.home, name, m.env, m.programs.auroramesh, append([]string{"serve"}, flags...)...)
	natstest.Within(m.t, sitetest.Timeout, m.id+" runs", func() bool {
		if ended, err := m.serving.Ended(); ended {
			m.t.Fatalf("%s has ended: %v", name, err)
		}
		printed = m.log()
		return regexp.MustCompile(`is running.*\n(.*\n)*To `).MatchString(printed)
	})
	return printed
}

// log returns the output of the last `serve`.
func (m *machine) log() string {
	m.t.Helper()
	return m.serving.Log(m.t)
}

func (m *machine) stop() {
	m.t.Helper()
	sitetest.Stop(m.t, m.serving)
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
	var out []byte
	var err error
	defer func() {
		if err != nil {
			m.t.Logf("doctor at %s printed:\n%s", m.id, out)
		}
	}()
	natstest.Within(m.t, sitetest.Timeout, "doctor finds no problem at "+m.id, func() bool {
		out, err = sitetest.Try(m.t, m.env, m.programs.auroramesh, "doctor")
		return err == nil
	})
}

// hasPinned checks that the site has pinned the signing key of another site without trusting its first message.
func (m *machine) hasPinned(other *machine) {
	m.t.Helper()
	key, pinned := strings.TrimSpace(other.run("identity", "show")), m.run("peer-key", "list")
	if !regexp.MustCompile(other.id + ` .*` + key + ` .*` + string(federation.Administrator)).MatchString(pinned) {
		m.t.Errorf("%s has not pinned the key %s of %s:\n%s", m.id, key, other.id, pinned)
	}
}

func TestSingleSitesBecomeMeshWithTheirData(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "site-a"), newMachine(t, "site-b")
	for _, m := range []*machine{a, b} {
		printed := m.serve(append(m.addresses(), "--site", m.id)...)
		_, port, _ := net.SplitHostPort(m.http)
		for _, want := range []string{"Console: http://localhost:" + port, "auroramesh init " + m.id} {
			if !strings.Contains(printed, want) {
				t.Errorf("serve printed %q, want %q", printed, want)
			}
		}
		m.raise("raised alone at " + m.id)
		m.fails("cannot listen", "serve")
		m.fails("is a single site", "invite", "site-c")
		m.stop()
	}
	a.fails("contains the site site-a, not site-x", "init", "site-x")
	a.init()
	a.fails("already a primary", "init", "site-a")
	token := a.invite("site-b") // before the start
	a.serve()
	b.run("join", token)
	b.serve()
	c := a.add("site-c")
	c.raise("raised at site-c")
	for _, m := range []*machine{a, b, c} {
		m.has(3)
		m.isHealthy()
	}
	if out := b.run("alerts"); !strings.Contains(out, "raised at site-c") {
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
	m := newMachine(t, "site-a")
	_, port, _ := net.SplitHostPort(m.http)
	printed := m.serve("--site", m.id, "--listen", m.nats, "--http-listen", "0.0.0.0:"+port, "--without", "notify")
	key := regexp.MustCompile(`(?m)^API key: (\S+)$`).FindStringSubmatch(printed)
	if key == nil || !strings.Contains(printed, "https://localhost:"+port) {
		t.Fatalf("serve printed %q, want a key and an address with https", printed)
	}
	m.run("alerts", "--api-key", key[1])
	if _, err := sitetest.Try(t, m.env, m.programs.auroramesh, "alerts"); err == nil ||
		!strings.HasPrefix(err.Error(), fmt.Sprint("alerts: exit status ", fault.Unauthorized.ExitCode())) {
		t.Errorf("a request without a key gives %v, want that a key is required", err)
	}
	if _, err := m.api[0].Topology(t.Context()); err == nil || fault.Is(err, fault.Unauthorized) {
		t.Error("the API answers without TLS")
	}
	m.fails("no replica of the function notify", "doctor")
	m.stop()
	if printed := m.serve(); strings.Contains(printed, "API key") {
		t.Errorf("the second start printed a key again: %s", printed)
	}
	m.isHealthy()
}
