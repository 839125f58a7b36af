//go:build linux

package faults_test

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/sitetest"
)

// served is a site that was set up with init or join, and runs with `auroramesh serve`.
type served struct {
	*node
	m       *mesh
	command string // the program with the right clock
	binary  string // the program of the next start
	process *program
}

// servePair starts a primary and a secondary site with more settings, each with a target and an own function. Unless
// prepare is nil, it runs before the primary starts.
func servePair(t *testing.T, prepare func(*served), env ...string) (primary, secondary *served) {
	t.Helper()
	m := &mesh{t: t, dir: t.TempDir(), load: newLoad(1), expected: newExpected()}
	primary, secondary = m.newServed("frankfurt", env), m.newServed("london", env)
	primary.setUp("init", primary.id, "--host", "127.0.0.1", "--leafnode-listen", address(primary.ports.leaf))
	if prepare != nil {
		prepare(primary)
	}
	primary.start()
	secondary.setUp("join", strings.TrimSpace(primary.run("invite", secondary.id, "--token-only")))
	secondary.start()
	m.addFunction(primary.node)
	m.addFunction(secondary.node)
	m.exchangeAlerts(primary.node, secondary.node)
	return primary, secondary
}

func (m *mesh) newServed(id string, env []string) *served {
	m.t.Helper()
	dir, binary := filepath.Join(m.dir, id), wanted(m.t).auroramesh
	s := &served{m: m, command: binary, binary: binary, node: &node{
		id: id, dir: dir, storeDir: filepath.Join(dir, "jetstream"), dsn: "sqlite:" + filepath.Join(dir, "auroramesh.db"),
		env: append([]string{"HOME=" + m.dir, "AURORAMESH_DIR=" + dir, "FEDERATION_RECONCILE_INTERVAL_SECONDS=5"}, env...),
	}}
	var err error
	for _, port := range []*int{&s.ports.api, &s.ports.nats, &s.ports.leaf} {
		*port, err = freePort(rand.IntN)
		m.fatal(err)
	}
	s.api, err = apiclient.New("http://" + address(s.ports.api))
	m.fatal(err)
	m.addTarget(s.node)
	s.process = m.program(m.dir, id, func() *exec.Cmd {
		cmd := exec.Command(s.binary, "serve")
		cmd.Env = s.env
		return cmd
	})
	return s
}

func (s *served) run(args ...string) string {
	s.m.t.Helper()
	return string(sitetest.Command(s.m.t, s.env, s.command, args...))
}

func (s *served) setUp(args ...string) {
	s.m.t.Helper()
	s.run(append(args, "--listen", address(s.ports.nats), "--http-listen", address(s.ports.api))...)
	s.env = slices.Concat(sitetest.Settings(s.m.t, s.dir), s.env)
}

func (s *served) logged(text string) int {
	s.m.t.Helper()
	return strings.Count(s.process.log.Text(s.m.t), text)
}

func (s *served) start() {
	s.m.t.Helper()
	before := s.logged(" is running.")
	s.process.start()
	natstest.Within(s.m.t, time.Minute, s.id+" runs", func() bool { return s.logged(" is running.") > before })
}

// stop kills the site when its outbox is empty.
func (s *served) stop() {
	s.m.t.Helper()
	s.awaitf("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM outbox)")
	s.m.fatal(s.process.kill())
}

// awaitf waits until a query returns a row.
func (s *served) awaitf(query string, args ...any) {
	s.m.t.Helper()
	query = fmt.Sprintf(query, args...)
	for end := time.Now().Add(time.Minute); ; s.m.fatal(backoff.Sleep(s.m.t.Context(), 250*time.Millisecond)) {
		if rows, err := s.column(s.m.t.Context(), query); len(rows) > 0 {
			return
		} else if time.Now().After(end) {
			s.m.t.Fatalf("%s has no row for %s (%v)", s.id, query, err)
		}
	}
}

func (s *served) raise(title string) string {
	s.m.t.Helper()
	a, _, _, err := s.api.Raise(s.m.t.Context(), federation.NewAlert{Title: title, Severity: federation.Critical, Source: "edr"})
	s.m.fatal(err)
	return a.ID
}

// awaitHealthy waits until the link is healthy and doctor finds no problem.
func (s *served) awaitHealthy(deadline time.Time) {
	s.m.t.Helper()
	for {
		top, err := s.api.Topology(s.m.t.Context())
		out := fmt.Appendf(nil, "%+v", top.Links)
		if err == nil && len(top.Links) == 1 && top.Links[0].Status == federation.Healthy {
			if out, err = sitetest.Try(s.m.t, s.env, s.command, "doctor"); err == nil {
				return
			}
		}
		if time.Now().After(deadline) {
			s.m.t.Fatalf("%s is not healthy: %v\n%s", s.id, err, out)
		}
		s.m.fatal(backoff.Sleep(s.m.t.Context(), time.Second))
	}
}
