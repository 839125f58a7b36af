//go:build linux

package faults_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const root = "../.."

// programs contains the paths of the programs that the tests run.
type programs struct{ auroramesh, nats, check string }

// wanted skips a test unless AURORAMESH_FAULTS is set, and returns the programs.
func wanted(t *testing.T) programs {
	t.Helper()
	if os.Getenv("AURORAMESH_FAULTS") == "" {
		t.Skip("SKIPPED, NO FAULTS INJECTED, BECAUSE IT TAKES MINUTES: set AURORAMESH_FAULTS=1")
	}
	return programs{
		auroramesh: sitetest.Program(t), nats: sitetest.NATSServer(t), check: sitetest.Shared(t, "check", "./e2e/faults/check"),
	}
}

// mesh contains the sites of a test. site-a is the primary.
type mesh struct {
	t          *testing.T
	dir        string
	check      string
	sites      []*node
	guest      *node // joins late and leaves; nil without the option isWhole
	load       *load
	expected   *expected
	hasStandby bool
}

// options contains the options of a mesh.
type options struct {
	programs
	postgres  bool // for the hub; without it every site has SQLite
	seed      uint64
	without   []string // functions that no site runs
	compare   int      // reconciliation interval in seconds; 0: the default
	isWhole   bool     // each site has a target and an own function, and a guest can join
	standby   bool     // the sites are set up with init, invite and join, and site-b is the standby
	sites     int      // without the guest; 0: usualSites
	heartbeat int      // interval in seconds; 0: 1
	large     []string // sites that act as in a large mesh
}

// usualSites is the size of most meshes. A larger one has less load per site.
const usualSites = 3

// siteID returns the ID of the site with an index.
func siteID(i int) string { return fmt.Sprintf("site-%c", 'a'+i) }

// builtLarge builds the command with 24 peers added to each count, and returns its path.
func builtLarge(t *testing.T) string {
	t.Helper()
	return sitetest.Shared(t, "auroramesh-large", "./cmd/auroramesh",
		"-ldflags=-w -X github.com/auroramesh/auroramesh/internal/mesh/pace.addedPeers=24")
}

// up starts a mesh and waits until all links are healthy.
func up(t *testing.T, o options) *mesh {
	t.Helper()
	dir := os.Getenv("AURORAMESH_FAULTS_DIR")
	if dir == "" {
		dir = t.TempDir()
	} else if dir = filepath.Join(dir, strings.ReplaceAll(t.Name(), "/", "-")); os.MkdirAll(dir, 0o700) != nil {
		t.Fatalf("cannot create %s", dir)
	}
	m := &mesh{t: t, dir: dir, check: o.check, load: newLoad(o.seed), expected: newExpected(), hasStandby: o.standby}
	m.load.sites = cmp.Or(o.sites, usualSites)
	for i := range m.load.sites {
		m.sites = append(m.sites, m.add(o, siteID(i)))
	}
	if o.isWhole {
		m.guest = m.add(o, siteID(len(m.sites)))
	}
	for _, n := range m.sites {
		if err := each(n.everything(), start); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range m.sites {
		natstest.Within(t, time.Minute, n.id+" shows only healthy links", func() bool {
			top, err := n.api.Topology(t.Context())
			return err == nil && len(top.Links) == len(m.sites)-1 &&
				!slices.ContainsFunc(top.Links, func(l federation.Link) bool { return l.Status != federation.Healthy })
		})
		if o.isWhole {
			m.addFunction(n)
		}
	}
	return m
}

// fatal fails the test if err is not nil.
func (m *mesh) fatal(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// add creates a site and migrates its database, but starts no process.
func (m *mesh) add(o options, id string) *node {
	m.t.Helper()
	if slices.Contains(o.large, id) {
		o.auroramesh = builtLarge(m.t)
	}
	dir, heartbeat := filepath.Join(m.dir, id), cmp.Or(o.heartbeat, 1)
	n := &node{id: id, storeDir: filepath.Join(dir, "jetstream"), dsn: "sqlite:" + filepath.Join(dir, "site.db")}
	n.exchange.Store(federation.ExchangeDirect)
	m.fatal(os.MkdirAll(n.storeDir, 0o700))
	m.disk(n, "256m")
	for _, port := range []*int{&n.ports.api, &n.ports.nats, &n.ports.leaf, &n.ports.monitor} {
		var err error
		*port, err = freePort(rand.IntN)
		m.fatal(err)
	}
	hub, tier := "", federation.Primary
	if len(m.sites) > 0 {
		var err error
		n.line, err = linkproxy.Listen("127.0.0.1:0", address(m.sites[0].ports.leaf))
		m.fatal(err)
		m.t.Cleanup(func() { m.fatal(n.line.Close()) })
		hub, tier = n.line.Addr(), federation.Secondary
	}
	if o.postgres && n.line == nil {
		cluster := postgrestest.NewCluster(m.t)
		n.dsn, n.cluster = cluster.DSN(), cluster
		n.database = m.program(dir, "postgres", cluster.Server)
		n.database.start()
	}
	n.env = []string{
		"FEDERATION_SITE_ID=" + id, "FEDERATION_SITE_TIER=" + string(tier),
		"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=" + strconv.Itoa(heartbeat),
		"FEDERATION_DEGRADED_AFTER_SECONDS=" + strconv.Itoa(3*heartbeat),
		"FEDERATION_DOWN_AFTER_SECONDS=" + strconv.Itoa(6*heartbeat),
		"NATS_URL=nats://" + address(n.ports.nats), "DATABASE_URL=" + n.dsn, "HTTP_LISTEN=" + address(n.ports.api),
		"HTTP_AUTH=none",
		"LOG_LEVEL=warn",
		"FEDERATION_RECONCILE_INTERVAL_SECONDS=" + strconv.Itoa(cmp.Or(o.compare, 30)),
		"FEDERATION_IDENTITY_DIR=" + filepath.Join(dir, "identity"), // outside of the data that faults change
	}
	if o.sites > usualSites { // saves processor time
		n.env = append(n.env, "GOMAXPROCS=1", "GOGC=300")
	}
	if o.isWhole {
		m.addTarget(n)
	}
	natstest.Within(m.t, time.Minute, "the database of "+id+" is migrated", func() bool {
		migrate := exec.Command(o.auroramesh, "migrate")
		migrate.Env = n.env
		out, err := migrate.CombinedOutput()
		if err != nil && n.database == nil {
			m.t.Fatalf("migrating: %v: %s", err, out)
		}
		return err == nil
	})
	if o.standby {
		n.dir = dir
		m.enrol(o.auroramesh, n)
	}
	m.fatal(n.configure(dir, hub))
	n.nats = m.program(dir, "nats-server", n.serve(o.nats, dir))
	n.front = m.program(dir, "front", n.run(o.auroramesh, facing...))
	n.rest = m.program(dir, "rest", n.run(o.auroramesh, n.others(o.without)...))
	for _, name := range []string{"sink-1", "sink-2"} {
		n.sinks = append(n.sinks, m.program(dir, name, n.run(o.auroramesh, "alertsink")))
	}
	var err error
	n.api, err = apiclient.New("http://"+address(n.ports.api), apiclient.Attempts(2), apiclient.Timeout(5*time.Second))
	m.fatal(err)
	return n
}

// disk puts the store of JetStream on its own small disk, if this process may mount one.
func (m *mesh) disk(n *node, size string) {
	m.t.Helper()
	if err := syscall.Mount("tmpfs", n.storeDir, "tmpfs", 0, "size="+size); err != nil {
		m.t.Logf("SKIPPED, NO DISK OF %s WILL BE FULL: a small one cannot be mounted: %v", n.id, err)
		return
	}
	n.ballast = filepath.Join(n.storeDir, "ballast")
	m.t.Cleanup(func() { m.fatal(syscall.Unmount(n.storeDir, syscall.MNT_DETACH)) })
}

// program returns a program with its own log. It is killed at the end of the test.
func (m *mesh) program(dir, name string, command func() *exec.Cmd) *program {
	m.t.Helper()
	log := testlog.Open(m.t, filepath.Join(dir, name))
	p := &program{name: name, command: command, log: log}
	m.t.Cleanup(func() {
		m.fatal(p.kill())
		failOnPanic(m.t, log.Name(), log.Text(m.t))
	})
	return p
}

// failOnPanic fails the test if the log of a program shows a panic.
func failOnPanic(t *testing.T, name, log string) {
	if strings.Contains(log, "panic:") || strings.Contains(log, "handler panicked") {
		t.Errorf("%s has panicked", name)
	}
}

func (m *mesh) site(id string) *node {
	return m.sites[slices.IndexFunc(m.sites, func(n *node) bool { return n.id == id })]
}

// verdict is the result of the check: the parts of its JSON output that the tests use, and its text.
type verdict struct {
	Right bool `json:"right"`
	Pairs []struct {
		Lost       []string `json:"lost"`
		Duplicated []string `json:"duplicated"`
		Unknown    []string `json:"unknown"` // missing at the origin
	} `json:"pairs"`
}

// judge runs the check on the databases of the sites.
func (m *mesh) judge(more ...string) (out []byte, err error) {
	lists, args := m.expected.all(), slices.Clone(more)
	lists["answered"], lists["noted"] = m.load.answers(), m.load.notedIDs()
	for flag, list := range lists {
		path := filepath.Join(m.dir, flag)
		if err := os.WriteFile(path, list, 0o600); err != nil {
			return nil, err
		}
		args = append(args, "--"+flag, path)
	}
	for _, n := range m.sites {
		args = append(args, "--site", n.id+"="+n.dsn)
	}
	var output, errs bytes.Buffer
	cmd := exec.Command(m.check, args...)
	cmd.Stdout, cmd.Stderr = &output, &errs
	var exit *exec.ExitError
	if err := cmd.Run(); errors.As(err, &exit) && exit.ExitCode() == 1 {
		return output.Bytes(), nil
	} else if err != nil {
		return nil, fmt.Errorf("the check failed: %w: %s", err, errs.Bytes())
	}
	return output.Bytes(), nil
}

// idle reports whether no alert is in transit to any peer, so that no duplicate can still arrive.
func (m *mesh) idle(ctx context.Context) bool {
	for _, n := range m.sites {
		ledger, err := n.api.Deliveries(ctx)
		if err != nil {
			return false
		}
		waits := map[federation.SiteID]bool{}
		for _, d := range ledger.Deliveries {
			if d.Direction == federation.Outbound {
				waits[d.Peer] = waits[d.Peer] || d.Pending == nil || *d.Pending > 0
			}
		}
		if len(waits) != len(m.sites)-1 || slices.Contains(slices.Collect(maps.Values(waits)), true) {
			return false
		}
	}
	return true
}

// settle waits until no alert is in transit and the check succeeds, and returns the last verdict. If the check still
// fails, settle returns after minWait as soon as the mesh is idle, and after maxWait in any case.
func (m *mesh) settle(minWait, maxWait time.Duration) verdict {
	m.t.Helper()
	begun := time.Now()
	for {
		idle := m.idle(m.t.Context())
		out, err := m.judge("--json")
		m.fatal(err)
		var v verdict
		m.fatal(json.Unmarshal(out, &v))
		if took := time.Since(begun); idle && (v.Right || took > minWait) || took > maxWait {
			text, err := m.judge()
			m.fatal(err)
			m.t.Logf("at rest: %t, after %.1f s\n%s", idle, took.Seconds(), text)
			v.Right = v.Right && idle
			return v
		}
		m.fatal(backoff.Sleep(m.t.Context(), 500*time.Millisecond))
	}
}
