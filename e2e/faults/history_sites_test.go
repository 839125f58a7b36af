//go:build linux

package faults_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reconcileEvery is the interval of reconciliation in a history.
const reconcileEvery = 5 * time.Second

// run is one run of a history.
type run struct {
	*model
	t       *testing.T
	history history
	mesh    *meshtest.Mesh
	sites   map[string]*historySite // those that have joined
	dir     string
	skipped atomic.Int64 // the nanoseconds by which all clocks are ahead
	// restoredLog is the length of the log of the restored site before its restore.
	restoredLog int
	// wrong has the broken promises. The run ends after the first step that finds some.
	wrong []string
}

// historySite is a site of a history, in a process of its own.
type historySite struct {
	*node
	*meshtest.Site
	build      string // path of the program with the right clock
	isReleased bool
	isStuck    bool           // it runs, but is frozen or locked
	isIsolated bool           // it needs the line to the standby to be cut
	repairs    []func() error // end its faults
	backupAt   int            // number of the step, or 0
}

// newRun starts all sites but the late one.
func newRun(t *testing.T, h history, build string) *run {
	r := &run{model: newModel(), t: t, history: h, sites: map[string]*historySite{}, dir: t.TempDir()}
	r.mesh = meshtest.New(t, meshtest.Options{
		Names: historySites, Standby: true,
		Prepare: func(_ int, s *meshtest.Site) { r.prepare(s, build) },
		Settings: []string{
			"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2", "FEDERATION_DEGRADED_AFTER_SECONDS=8", "FEDERATION_DOWN_AFTER_SECONDS=14",
			fmt.Sprint("FEDERATION_RECONCILE_INTERVAL_SECONDS=", reconcileEvery.Seconds()), "FEDERATION_BACKFILL_HOURS=24",
			"FEDERATION_POLICY_PUBLISHER=" + primarySite, "GOMAXPROCS=1", "GOGC=300",
		},
	})
	for i := range 3 {
		r.mesh.Prepare(t, i)
		r.start(r.sites[historySites[i]])
	}
	return r
}

// has reports whether the history has a setting.
func (r *run) has(setting, site string) bool {
	return r.history.count(func(s step) bool { return s.is(setting) && s.site == site }) > 0
}

func (r *run) prepare(s *meshtest.Site, build string) {
	id := string(s.ID)
	site := &historySite{Site: s, build: build, node: &node{
		id: id, storeDir: filepath.Join(s.Dir, "jetstream"), dsn: "sqlite:" + filepath.Join(s.Dir, "auroramesh.db"),
		ports: ports{nats: int(netip.MustParseAddrPort(s.NATSAddress).Port())},
	}}
	r.sites[id] = site
	if site.isReleased = r.has("released", id); site.isReleased {
		path, err := sitetest.Releases[len(sitetest.Releases)-1].Build()
		r.fatal(err)
		site.build = path
	}
	if r.has("relay", "") {
		s.Env = append(s.Env, "FEDERATION_EXCHANGE=relay")
	}
	if r.has("retention", id) {
		s.Env = append(s.Env, "RETENTION_CLOSED_ALERTS_DAYS=2", "RETENTION_PEER_ALERTS_DAYS=2")
	}
	if id == coveredSite {
		s.Env = append(s.Env, "FEDERATION_COVERED_BY="+standbySite)
	}
	r.giveDatabase(site)
	r.setProgram(site)
}

// giveDatabase gives a site with PostgreSQL a new server.
func (r *run) giveDatabase(s *historySite) {
	if r.has("postgres", s.id) {
		s.dsn = sitetest.Database(r.t)
		s.Env = append(s.Env, "DATABASE_URL="+s.dsn)
	}
}

// setProgram makes the later starts and commands of a site use the present clock.
func (r *run) setProgram(s *historySite) {
	if s.Program = s.build; r.ahead() == 0 {
		return
	}
	s.Program = filepath.Join(r.dir, fmt.Sprint(filepath.Base(s.build), "+", r.ahead()))
	if _, err := os.Stat(s.Program); err != nil {
		r.fatal(copyWithClock(s.build, s.Program, r.ahead()))
	}
}

func (r *run) fatal(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *run) start(s *historySite) {
	isFirst := s.env == nil
	s.env = sitetest.Settings(r.t, s.Dir)
	s.Serve()
	if isFirst {
		r.serveFunction(s)
		process := s.Process()
		r.t.Cleanup(func() { failOnPanic(r.t, s.id, process.Log(r.t)) })
	}
}

// working returns the site if it can answer requests, or nil.
func (r *run) working(id string) *historySite {
	if s := r.sites[id]; s != nil && s.IsRunning() && !s.isStuck {
		return s
	}
	return nil
}

// workingSites returns the sites that can answer requests.
func (r *run) workingSites() (sites []*historySite) {
	for _, id := range historySites {
		if s := r.working(id); s != nil {
			sites = append(sites, s)
		}
	}
	return sites
}

func (r *run) wait(s step) bool {
	length, err := time.ParseDuration(s.choice)
	r.fatal(err)
	r.fatal(backoff.Sleep(r.t.Context(), length))
	return true
}

// awaitExclusion waits until a site has marked its copy of an alert, because the gate of the origin excludes it.
func (r *run) awaitExclusion(s step) bool {
	for end := time.Now().Add(patience); time.Now().Before(end); r.fatal(backoff.Sleep(r.t.Context(), time.Second)) {
		if _, here, ok := r.find(s); ok && here.Origin != nil && here.Origin.ExcludedAt != nil {
			return true
		}
	}
	return false
}

func (r *run) join(step) bool {
	if r.sites[lateSite] != nil {
		return false
	}
	r.repair(step{site: primarySite})
	r.mesh.Prepare(r.t, 3)
	r.start(r.sites[lateSite])
	return true
}

func (r *run) upgrade(s step) bool {
	site := r.working(s.site)
	if site == nil || !site.isReleased {
		return false
	}
	site.Stop()
	site.build = r.sites[primarySite].build
	site.isReleased = false
	r.setProgram(site)
	r.start(site)
	return true
}

func (r *run) kill(s step) bool {
	site := r.sites[s.site]
	if site == nil || !site.IsRunning() {
		return false
	}
	site.Kill()
	return true
}

func (r *run) restart(s step) bool {
	site := r.working(s.site)
	if site == nil {
		return false
	}
	if site.Kill(); s.is("lose-streams") {
		r.fatal(emptied(site.storeDir, ""))
	}
	r.start(site)
	return true
}

func (r *run) freeze(s step) bool {
	site := r.working(s.site)
	if site == nil {
		return false
	}
	process := site.Process()
	process.Signal(r.t, syscall.SIGSTOP)
	site.isStuck = true
	site.repairs = append(site.repairs, func() error { process.Signal(r.t, syscall.SIGCONT); return nil })
	return true
}

func (r *run) lock(s step) bool {
	site := r.working(s.site)
	if site == nil || r.has("postgres", s.site) {
		return false
	}
	end, err := databaseLocked(r.t.Context(), nil, site.node, nil)
	r.fatal(err)
	site.isStuck = true
	site.repairs = append(site.repairs, end)
	return true
}

func (r *run) cut(s step) bool {
	site := r.sites[s.site]
	if site == nil || site.Line == nil {
		return false
	}
	mode := map[string]linkproxy.Mode{"closed": linkproxy.Cut, "silent": linkproxy.BlackHole}[s.choice]
	site.Line.Set(mode)
	if s.is("isolate") {
		site.isIsolated = true
		r.mesh.StandbyLine.Set(mode)
	}
	return true
}

// repair ends all faults of a site.
func (r *run) repair(s step) bool {
	site := r.sites[s.site]
	if site == nil {
		return false
	}
	if site.isIsolated = false; site.Line != nil {
		site.Line.Set(linkproxy.Pass)
	}
	if !slices.ContainsFunc(historySites, func(id string) bool { return r.sites[id] != nil && r.sites[id].isIsolated }) {
		r.mesh.StandbyLine.Set(linkproxy.Pass)
	}
	r.release(site)
	if !site.IsRunning() {
		r.start(site)
	}
	return true
}

// release ends a freeze or a lock.
func (r *run) release(s *historySite) {
	for _, repair := range s.repairs {
		r.fatal(repair())
	}
	s.repairs = nil
	s.isStuck = false
}

func (r *run) backupOf(s *historySite) string {
	return filepath.Join(r.dir, fmt.Sprint(s.id, s.backupAt, ".tar.gz"))
}

func (r *run) backUp(s step) bool {
	site := r.working(s.site)
	if site == nil || site.isReleased {
		return false
	}
	site.backupAt = r.number
	site.Run("backup", r.backupOf(site))
	return true
}

// restore restores the last backup of a site. On a new machine, it then repeats the gates, as the manual says.
func (r *run) restore(s step) bool {
	site := r.sites[s.site]
	if site == nil || site.backupAt == 0 || r.restored.site != "" {
		return false
	}
	r.kill(s)
	r.release(site)
	r.wentBack(restoration{site: s.site, backupAt: site.backupAt, isWiped: s.is("wipe")}, r.views())
	r.restoredReleases(s.site, s.is("wipe"))
	if s.is("wipe") {
		r.fatal(os.RemoveAll(site.Dir))
		r.giveDatabase(site)
	}
	r.restoredLog = len(site.Process().Log(r.t))
	site.Run("restore", r.backupOf(site), "--yes")
	r.start(site)
	if s.is("wipe") {
		r.repeatGates(s)
		r.unmute(s)
	}
	return true
}

// now returns the time on the clocks of the sites.
func (r *run) now() time.Time { return time.Now().Add(r.ahead()) }

func (r *run) ahead() time.Duration { return time.Duration(r.skipped.Load()) }

// advance sets all clocks ahead.
func (r *run) advance(d time.Duration) {
	r.skipped.Add(int64(d))
	for _, s := range r.sites {
		if r.setProgram(s); s.IsRunning() {
			r.fatal(stepClock(s.build, s.Process().Pid(), r.ahead()))
		}
	}
}

// age lets three days pass in a mesh without faults. Then all alerts are old, and retention deletes the finished ones.
func (r *run) age(s step) bool {
	if r.checkedAt != r.number-1 {
		r.check(s)
	}
	r.aged(r.views(), func(site string) bool { return r.has("retention", site) })
	r.advance(72 * time.Hour)
	return true
}

// awaitMesh waits until the sites that start a history know each other.
func (r *run) awaitMesh() {
	for _, s := range r.workingSites() {
		natstest.Eventually(r.t, s.id+" knows its peers", func() bool {
			var top federation.Topology
			return r.get(s, "/api/v1/system/topology", &top) && len(top.Sites) == len(r.sites)
		})
	}
}
