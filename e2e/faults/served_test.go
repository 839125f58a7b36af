//go:build linux

package faults_test

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// served is a site that was set up with init or join, and runs with `auroramesh serve`.
type served struct {
	*node
	*meshtest.Site
	m *mesh
}

// servePair starts a primary and a secondary site with more settings, each with a target and an own function. Unless
// prepare is nil, it runs before the primary starts.
func servePair(t *testing.T, prepare func(*served), env ...string) (primary, secondary *served) {
	t.Helper()
	m := &mesh{t: t, dir: t.TempDir(), load: newLoad(1), expected: newExpected()}
	primary, secondary = m.newServed("frankfurt", env), m.newServed("london", env)
	primary.Init()
	if prepare != nil {
		prepare(primary)
	}
	primary.start()
	secondary.Join(primary.Site)
	secondary.start()
	m.addFunction(primary.node)
	m.addFunction(secondary.node)
	m.exchangeAlerts(primary.node, secondary.node)
	return primary, secondary
}

func (m *mesh) newServed(id string, env []string) *served {
	m.t.Helper()
	site := meshtest.NewSite(m.t, federation.SiteID(id))
	site.Program = wanted(m.t).auroramesh // the tests kill it, and change its clock
	n := &node{
		id: id, dir: site.Dir, storeDir: filepath.Join(site.Dir, "jetstream"),
		dsn: "sqlite:" + filepath.Join(site.Dir, "auroramesh.db"),
	}
	n.ports.nats = int(netip.MustParseAddrPort(site.NATSAddress).Port())
	var err error
	n.api, err = apiclient.New(site.API)
	m.fatal(err)
	m.addTarget(n)
	site.Env = slices.Concat(site.Env, n.env, []string{"FEDERATION_RECONCILE_INTERVAL_SECONDS=5"}, env)
	return &served{node: n, Site: site, m: m}
}

// logged returns how often the site has logged a text since its last start.
func (s *served) logged(text string) int { return strings.Count(s.Log(), text) }

func (s *served) start() {
	s.m.t.Helper()
	s.env = sitetest.Settings(s.m.t, s.Dir) // for the connection of the own function
	s.Serve()
	process := s.Process()
	s.m.t.Cleanup(func() { failOnPanic(s.m.t, s.id, process.Log(s.m.t)) })
}

// setClock steps the clock of the running site.
func (s *served) setClock(ahead time.Duration) {
	s.m.t.Helper()
	s.m.fatal(stepClock(s.Program, s.Process().Pid(), ahead))
}

// stop kills the site when its outbox is empty.
func (s *served) stop() {
	s.m.t.Helper()
	s.awaitf("SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM outbox)")
	s.Kill()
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
		out := fmt.Sprintf("%+v", top.Links)
		if err == nil && len(top.Links) == 1 && top.Links[0].Status == federation.Healthy {
			if out, err = s.Try("doctor"); err == nil {
				return
			}
		}
		if time.Now().After(deadline) {
			s.m.t.Fatalf("%s is not healthy: %v\n%s", s.id, err, out)
		}
		s.m.fatal(backoff.Sleep(s.m.t.Context(), time.Second))
	}
}
