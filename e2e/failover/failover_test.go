//go:build linux

// Package failover_test measures for how long the loss of a hub interrupts the other sites. Four sites with default
// settings run under load, each in its own network namespace. The benchmark needs root, nsenter and iproute2:
//
//	go test ./e2e/failover -bench Failover -benchtime 1x -v
//
// It fails if data is lost, duplicated or leaked, but not if a site is slow.
//
// The tests and BenchmarkMachines do the same for the machines of one site, and also need PostgreSQL and HAProxy.
package failover_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func BenchmarkFailover(b *testing.B) {
	if os.Geteuid() != 0 {
		b.Skip("SKIPPED: network namespaces need root")
	}
	program := sitetest.Program(b)
	b.Run("direct", func(b *testing.B) { loseHubs(newMesh(b, program, "direct")) })
	b.Run("relay", func(b *testing.B) { loseHubs(newMesh(b, program, "hub")) })
}

func loseHubs(m *mesh) {
	primary, standby, paris, madrid := m.sites[0], m.sites[1], m.sites[2], m.sites[3]
	for s, peer := range map[*site]*site{paris: standby, primary: madrid} {
		s.auroramesh("gates", "set", peer.id, "--min-severity", "critical")
		s.gated = peer
	}
	silence := func(s *site, to string) func() func() {
		return func() func() { return m.router.drop(s.address, to) }
	}
	stop := m.load()
	defer stop()

	// Sites stay at the standby for a minute, so each loss of the primary prepares the loss of the standby.
	m.measure("primary-killed", primary, primary.kill, standby, paris, madrid)
	m.measure("standby-killed", standby, standby.kill, primary, paris, madrid)
	m.measure("primary-silent", primary, silence(primary, "all"), standby, paris, madrid)
	m.measure("standby-silent", standby, silence(standby, "all"), primary, paris, madrid)
	m.measure("one-link-silent", primary, silence(primary, paris.address), primary, paris, madrid)

	repair := primary.kill()
	standby.accepts(paris, madrid)
	repair()
	begun := time.Now()
	primary.accepts(standby, paris, madrid)
	m.b.ReportMetric(time.Since(begun).Seconds(), "s/return")
	stop()
	m.catchUp()
	m.b.ReportMetric(float64(m.raised), "alerts")
	m.b.ReportMetric(0, "ns/op")
}

// measure causes a fault while the ordinary sites are connected to hub. Each site of the ring then works with the next
// one. measure reports the times of the slowest pair, repairs the fault, and waits until all sites have caught up.
func (m *mesh) measure(name string, hub *site, fault func() (repair func()), ring ...*site) {
	var pairs []pair
	for i, from := range ring {
		pairs = append(pairs, m.newPair(from, ring[(i+1)%len(ring)]))
	}
	hub.accepts(m.sites[2:]...)
	begun := time.Now()
	repair := fault()
	var (
		all     sync.WaitGroup
		mu      sync.Mutex
		seconds [4]float64
		failed  error
	)
	for _, p := range pairs {
		for i, work := range []func() error{p.alert, p.note, p.search, p.handOver} {
			all.Go(func() {
				err := work()
				mu.Lock()
				defer mu.Unlock()
				if seconds[i] = time.Since(begun).Seconds(); err != nil {
					failed = errors.Join(failed, fmt.Errorf("%s, from %s to %s: %w", name, p.from.id, p.to.id, err))
				}
			})
		}
	}
	all.Wait()
	check(m.b, failed)

	begun = time.Now()
	repair()
	m.catchUp()
	for _, p := range pairs {
		for _, s := range m.sites {
			check(m.b, p.awaitNote(s))
		}
	}
	m.b.Logf("%-15s  alert %4.1f s  note %4.1f s  search %4.1f s  hand-over %4.1f s  catch-up %4.1f s", name,
		seconds[0], seconds[1], seconds[2], seconds[3], time.Since(begun).Seconds())
	m.b.ReportMetric(slices.Max(seconds[:]), "s/"+name)
}

// pair contains two sites, and an alert and a case that the first one has created before the fault.
type pair struct {
	*mesh
	from, to *site
	known    federation.Alert
	caseID   string
}

func (m *mesh) newPair(from, to *site) pair {
	known, err := m.raise(from, critical)
	check(m.b, err)
	_, err = to.awaitAlert(known)
	check(m.b, err)
	opened, err := from.api.OpenCase(m.b.Context(), ask.NewCase{Title: known.Title})
	check(m.b, err)
	return pair{m, from, to, known, opened.ID}
}

// awaitAlert waits until the site has an alert, and returns its ID there.
func (s *site) awaitAlert(a federation.Alert) (id string, err error) {
	err = await(func() error {
		page, err := s.api.Alerts(s.b.Context(), ask.AlertFilter{IOC: a.Title})
		if len(page.Items) == 1 {
			id = page.Items[0].ID
		}
		return expect(err, id != "", "%s has %d copies of %s, want one", s.id, len(page.Items), a.Title)
	})
	return id, err
}

func (p pair) alert() error {
	a, err := p.raise(p.from, critical)
	if err == nil {
		_, err = p.to.awaitAlert(a)
	}
	return err
}

func (p pair) note() error {
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: "the host is isolated"}
	if _, err := p.from.api.AppendTimeline(p.b.Context(), p.known.ID, note); err != nil {
		return err
	}
	return p.awaitNote(p.to)
}

func (p pair) awaitNote(at *site) error {
	id, err := at.awaitAlert(p.known)
	if err != nil {
		return err
	}
	return await(func() error {
		timeline, err := at.api.Timeline(p.b.Context(), id)
		return expect(err, len(timeline.Items) == 1, "%s has %d notes, want one", at.id, len(timeline.Items))
	})
}

func (p pair) search() error {
	return await(func() error {
		found, err := p.to.api.Search(p.b.Context(), ask.SearchQuery{Value: p.known.Title, Site: p.from.id})
		// If the peer does not answer, the search counts the local copy of the alert.
		answered := len(found.Items) == 1 && found.Items[0].State == federation.SearchComplete
		return expect(err, answered && found.Items[0].Alerts == 1, "the search gives %+v", found.Items)
	})
}

// handOver offers the case, accepts it, and waits until the first owner knows this.
func (p pair) handOver() error {
	ctx, to := p.b.Context(), federation.SiteID(p.to.id)
	offer := federation.OfferBody{To: to, Assessment: "ws-1", LastAction: "isolated", NextStep: "image", Blockers: "none"}
	_, err := p.from.api.AppendToCase(ctx, p.caseID, ask.CaseInput{Kind: federation.EntryOffered, Offer: &offer})
	if err != nil {
		return err
	}
	if err := await(func() error {
		_, err := p.to.api.AppendToCase(ctx, p.caseID, ask.CaseInput{Kind: federation.EntryAccepted})
		return err
	}); err != nil {
		return err
	}
	return await(func() error {
		c, err := p.from.api.Case(ctx, p.caseID)
		return expect(err, c.Owner == to, "the owner of the case is %s", c.Owner)
	})
}
