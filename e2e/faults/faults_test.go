//go:build linux

package faults_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// rate is the number of alerts per second and site in a mesh of usualSites.
const rate = 20

// pace is the time per fault in a schedule.
const pace = 10 * time.Second

// settling is the time that the mesh may need to deliver all alerts after the last fault.
const settling = 3 * time.Minute

// wish contains the parameters of a run, from environment variables.
type wish struct {
	seed          uint64
	length        time.Duration
	only, without []string
}

func wishes(t *testing.T) wish {
	t.Helper()
	w := wish{seed: uint64(time.Now().Unix()), length: 5 * time.Minute}
	var err error
	if v := os.Getenv("AURORAMESH_FAULTS_SEED"); v != "" {
		if w.seed, err = strconv.ParseUint(v, 10, 64); err != nil {
			t.Fatal(err)
		}
	}
	if v := os.Getenv("AURORAMESH_FAULTS_FOR"); v != "" {
		if w.length, err = time.ParseDuration(v); err != nil {
			t.Fatal(err)
		}
	}
	for name, list := range map[string]*[]string{"AURORAMESH_FAULTS_ONLY": &w.only,
		"AURORAMESH_FAULTS_WITHOUT": &w.without} {
		if v := os.Getenv(name); v != "" {
			*list = strings.Split(v, ",")
		}
		for _, f := range *list {
			if !slices.ContainsFunc(catalogue, func(c fault) bool { return c.name == f }) {
				t.Fatalf("%s: unknown fault %q", name, f)
			}
		}
	}
	return w
}

// kinds returns the requested faults that are possible on this machine, and logs the others.
func (m *mesh) kinds(w wish) []kind {
	m.t.Helper()
	var wishedFor []fault
	for _, f := range catalogue {
		if !slices.Contains(w.without, f.name) && !slices.Contains(m.foreignFaults(), f.name) &&
			(len(w.only) == 0 || slices.Contains(w.only, f.name)) {
			wishedFor = append(wishedFor, f)
		}
	}
	kinds := kindsOf(wishedFor, m.sites)
	for _, f := range wishedFor {
		if !slices.ContainsFunc(kinds, func(k kind) bool { return k.name == f.name }) {
			m.t.Logf("SKIPPED, NO %s: it is not possible at any site here", f.name)
		}
	}
	return kinds
}

// suffer injects the planned faults at their times.
func (m *mesh) suffer(all []planned) {
	m.t.Helper()
	begun := time.Now()
	var wg sync.WaitGroup
	for _, p := range all {
		wg.Go(func() {
			n, tell := m.site(p.site), func(what string) {
				m.t.Logf("%6.1f s  %s %s at %s", time.Since(begun).Seconds(), what, p.kind, p.site)
			}
			if backoff.Sleep(m.t.Context(), time.Until(begun.Add(p.at))) != nil {
				return
			}
			part, _ := n.parts.LoadOrStore(p.part, new(sync.Mutex))
			part.(*sync.Mutex).Lock()
			defer part.(*sync.Mutex).Unlock()
			tell("begin")
			if p.losesStreams() {
				n.backups.hasLostStreams.Store(true)
			}
			end, err := named(p.kind).begin(m.t.Context(), m, n, rand.New(rand.NewPCG(p.draw, 3)))
			if err != nil {
				m.t.Errorf("failed to start %s at %s: %v", p.kind, p.site, err)
			}
			if end == nil {
				return
			}
			if backoff.Sleep(m.t.Context(), time.Until(begun.Add(p.at+p.lasts))) != nil {
				m.t.Errorf("%s at %s was cancelled", p.kind, p.site)
			}
			if err := end(); err != nil {
				m.t.Errorf("failed to end %s at %s: %v", p.kind, p.site, err)
			}
			tell("end  ")
		})
	}
	wg.Wait()
}

// raising creates alerts at every site until the returned function is called.
func (m *mesh) raising(rate int) (enough func()) {
	ctx, stop := context.WithCancel(m.t.Context())
	var wg sync.WaitGroup
	for _, n := range m.sites {
		wg.Go(func() { m.load.steadily(ctx, n, rate) })
		wg.Go(func() { m.load.notes(ctx, n) })
		wg.Go(func() { m.load.cases(ctx, n, m.sites, m.expected) })
		wg.Go(func() { m.load.evidence(ctx, n) })
	}
	return func() { stop(); wg.Wait() }
}

func TestAdmittedAlertsReachPeersOnceInDirectMode(t *testing.T) {
	runDirect(t, options{})
}

// This is the smallest mesh that runs the code for all sizes: two secondary sites share a hub, and one acts as in a
// large mesh. Heartbeats are rarer than echoes, so that both rely on the echoes of the hub.
func TestSitesOfSmallAndLargeMeshLoseNoAlert(t *testing.T) {
	runDirect(t, options{sites: 4, standby: true, large: []string{"site-d"}, heartbeat: 2, compare: 5})
}

func TestSixSitesWithStandbyLoseNoAlert(t *testing.T) {
	runDirect(t, options{sites: 6, standby: true, large: []string{"site-e", "site-f"}, heartbeat: 5, compare: 15})
}

// runDirect and [runRelayed] need the machine for themselves, so their tests are not parallel. A site with SQLite that
// lacks processor time stores heartbeats late. It then takes its hub for offline, and relay mode never begins.
func runDirect(t *testing.T, o options) {
	p, w := wanted(t), wishes(t)
	o.programs, o.postgres, o.seed, o.isWhole = p, true, w.seed, true
	m := up(t, o)
	all := m.draw(w)
	m.disturb(w, all, m.raising(rate))
	m.verify(w, len(all))

	m.leave()
	for _, n := range m.sites {
		m.load.burst(t.Context(), n, guestAlerts, m.load.next)
	}
	m.verify(w, len(all))
}

// This test does the same as [TestAdmittedAlertsReachPeersOnceInDirectMode], but in relay mode. The sites switch to
// relay mode and back one after another while alerts are created.
func TestAdmittedAlertsReachPeersOnceInRelayMode(t *testing.T) {
	runRelayed(t, false)
}

func runRelayed(t *testing.T, hasStandby bool) {
	p, w := wanted(t), wishes(t)
	m := up(t, options{programs: p, postgres: true, seed: w.seed, compare: 5, isWhole: true, standby: hasStandby})
	all := m.draw(w)
	enough := m.raising(rate)
	m.switchTo(federation.ExchangeHub)
	m.disturb(w, all, enough)
	m.passes(true)
	m.verify(w, len(all))

	m.leave()
	enough = m.raising(rate)
	m.switchTo(federation.ExchangeDirect)
	enough()
	m.verify(w, len(all))
}

// disturb injects the faults while the guest joins. Then it calls enough to end the load.
func (m *mesh) disturb(w wish, all []planned, enough func()) {
	m.t.Helper()
	if m.hasStandby {
		if len(m.sites) == usualSites { // it needs only three, and takes a minute
			m.proveFailover()
		}
		defer m.logHubs(m.sites[2])()
		defer m.awaitHub(m.sites[2], m.sites[0])
	}
	joined := m.joining(w.length * 2 / 3)
	_, stop := m.watchOverdue()
	m.suffer(all)
	stop()
	enough()
	joined()
}

// draw returns the schedule of the requested faults for the seed.
func (m *mesh) draw(w wish) []planned {
	m.t.Helper()
	m.t.Logf("seed %d: AURORAMESH_FAULTS_SEED=%d repeats the schedule", w.seed, w.seed)
	all, err := schedule(w.seed, m.kinds(w), int(w.length/pace), w.length)
	m.fatal(err)
	for _, f := range all {
		m.t.Log(f)
	}
	return all
}

// verify waits until the mesh has delivered all alerts after the faults, and checks the databases.
func (m *mesh) verify(w wish, faults int) {
	m.t.Helper()
	m.repeatLost()
	v := m.settle(settling, settling)
	answered, failed := m.load.sum()
	m.t.Logf("seed %d: %d faults in %v; %d alerts accepted, %d requests failed", w.seed, faults, w.length, answered,
		failed)
	m.openFiles()
	for _, n := range m.sites {
		if n != m.guest {
			m.verifyEffects(n)
		}
	}
	m.awaitNoProblem()
	if !v.Right {
		m.t.Errorf("alerts were lost, duplicated or changed; AURORAMESH_FAULTS_SEED=%d repeats the schedule", w.seed)
	}
}

// repeatLost sends alerts again to the sites that restored their database, namely all that a site had accepted since
// the backup. Before that, it waits until the peers have returned the alerts that they have.
func (m *mesh) repeatLost() {
	m.t.Helper()
	natstest.Within(m.t, settling, "the peers have returned all alerts", func() bool {
		out, err := m.judge("--json")
		m.fatal(err)
		var v verdict
		m.fatal(json.Unmarshal(out, &v))
		for _, p := range v.Pairs {
			if len(p.Unknown) > 0 {
				return false
			}
		}
		return m.idle(m.t.Context())
	})
	for _, n := range m.sites {
		m.load.forgetNotes(n.id)
		m.load.repeat(m.t.Context(), n)
	}
}

// switchTo changes the exchange mode of the running sites one after another, and waits until the leaves use it.
func (m *mesh) switchTo(way federation.Exchange) {
	m.t.Helper()
	for _, n := range m.sites {
		m.fatal(n.switchTo(way))
		m.fatal(backoff.Sleep(m.t.Context(), time.Second)) // so that the sites differ for some time
	}
	m.passes(way == federation.ExchangeHub)
}

// passes waits until the leaves use relay mode for the alerts between them. If byHub is false, it waits until they pull
// directly from each other.
func (m *mesh) passes(byHub bool) {
	m.t.Helper()
	natstest.Within(m.t, time.Minute, fmt.Sprintf("relay mode is %t", byHub), func() bool {
		for _, n := range m.sites {
			ledger, err := n.api.Deliveries(m.t.Context())
			if err != nil {
				return false
			}
			for _, d := range ledger.Deliveries {
				if leaves := n.line != nil && m.site(string(d.Peer)).line != nil; (d.PassedBy != "") != (leaves && byHub) {
					return false
				}
			}
		}
		return true
	})
}

// This test is not parallel, because its burst uses all processors.
func TestAlertsArriveWithinMinuteAfterInterruption(t *testing.T) {
	const count, cut = 5000, 15 * time.Second
	m := up(t, options{programs: wanted(t), seed: 1})
	from := m.site("site-b")
	begun := time.Now()
	from.line.Set(linkproxy.Cut)
	m.load.burst(t.Context(), from, count, func(site string) federation.NewAlert {
		a := m.load.next(site)
		a.Severity, a.TLP = federation.High, federation.TLPAmber
		return a
	})
	if answered, failed := m.load.sum(); answered != count {
		t.Fatalf("%d of %d alerts were accepted while the line was interrupted, %d rejected", answered, count, failed)
	}
	raised := time.Since(begun)
	m.fatal(backoff.Sleep(t.Context(), time.Until(begun.Add(cut))))
	from.line.Set(linkproxy.Pass)
	healed := time.Now()
	missing := []string{"site-a", "site-c"}
	natstest.Within(t, time.Minute, "every alert is at both peers", func() bool {
		missing = slices.DeleteFunc(missing, func(to string) bool {
			page, err := m.site(to).api.Alerts(t.Context(),
				ask.AlertFilter{Page: ask.Page{Limit: 1}, Source: federation.FederatedSource + from.id})
			if err != nil || page.Total < count {
				return false
			}
			t.Logf("from %s to %s: the last alert was stored %.2f s after the line was whole again (the aim is 3 s)", from.id,
				to, time.Since(healed).Seconds())
			return true
		})
		return len(missing) == 0
	})
	t.Logf("%d alerts were raised in %.1f s of a cut of %.1f s", count, raised.Seconds(), healed.Sub(begun).Seconds())
	if v := m.settle(settling, settling); !v.Right {
		t.Error("alerts were lost, duplicated or changed")
	}
}
