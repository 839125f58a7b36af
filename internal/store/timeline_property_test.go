package store_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const week = 7 * 24 * time.Hour

// agingMesh is a mesh of three sites over months. The first one raises the alerts, and the last one joins late.
type agingMesh struct {
	t       *testing.T
	random  *rand.Rand
	now     time.Time
	sites   []*dbtest.LogSite
	joined  map[federation.SiteID]time.Time
	backups map[federation.SiteID][]byte
	alerts  []string
	hold    federation.HoldReason
	// isOriginRestored is set if the origin may have lost changes, or the join of a site.
	isOriginRestored bool
	// isWidened is set if the origin has widened a gate or met a new site since its backup.
	isWidened bool
}

func TestEachSiteHasTheWholeTimelineOfItsAlerts(t *testing.T) {
	plaintest.Long(t)
	first := dbtest.Must(strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "1"), 10, 64))(t)
	for seed := first; seed < first+20; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runAgingMesh(t, seed, nil) })
	}
}

func TestTimelinesOnEveryDatabase(t *testing.T) { dbtest.Run(t, originOffersWholeTimelines) }

func originOffersWholeTimelines(t *testing.T, f dbtest.Fixture) { runAgingMesh(t, 0, f.Migrated(t)) }

// runAgingMesh runs random steps. An origin that is not nil is never restored.
func runAgingMesh(t *testing.T, seed uint64, origin *store.Store) {
	m := &agingMesh{t: t, random: rand.New(rand.NewPCG(seed, 0)), now: dbtest.T0,
		joined: map[federation.SiteID]time.Time{}, backups: map[federation.SiteID][]byte{}}
	m.join(origin)
	m.join(nil)
	restorable := func() *dbtest.LogSite {
		if origin != nil {
			return m.peer()
		}
		return oneOf(m, m.sites...)
	}
	for step := range 120 {
		m.now = m.now.Add(oneOf(m, time.Minute, time.Minute, time.Minute, time.Hour, 20*time.Hour, 5*24*time.Hour))
		switch {
		case step < 4:
			m.raise()
		case step == 60:
			m.join(nil)
		default:
			oneOf(m, m.raise, m.note, m.note, m.note, m.note, m.note, m.change, m.setGate, m.setGate, m.setHold,
				m.meet, m.meet, m.meet, m.meet, m.meet, m.check,
				func() { m.backUp(restorable()) }, func() { m.restore(restorable()) })()
		}
	}
	m.hold = ""
	for _, peer := range m.sites[1:] {
		m.applyGate(peer, federation.Gate{MinSeverity: federation.Low})
	}
	m.check()
}

func oneOf[T any](m *agingMesh, all ...T) T { return all[m.random.IntN(len(all))] }

func (m *agingMesh) peer() *dbtest.LogSite { return oneOf(m, m.sites[1:]...) }

func (m *agingMesh) open(content []byte) *store.Store {
	path := filepath.Join(m.t.TempDir(), "site.db")
	if content == nil {
		migrated.SQLite(m.t, path)
	} else {
		dbtest.Must(0, os.WriteFile(path, content, 0o600))(m.t)
	}
	return dbtest.Fixture{DSN: "sqlite:" + path}.Open(m.t)
}

func (m *agingMesh) join(s *store.Store) {
	if s == nil {
		s = m.open(nil)
	}
	dbtest.DB(s).SearchLimits.Step = 3
	site := &dbtest.LogSite{ID: federation.SiteID(fmt.Sprintf("site-%c", 'a'+len(m.sites))), Store: s, Period: week,
		Gates: map[federation.SiteID]federation.Gate{}}
	m.t.Log(m.now, site.ID, "joins")
	if m.sites, m.joined[site.ID] = append(m.sites, site), m.now; len(m.sites) > 1 {
		storetest.AddPeer(m.t, m.sites[0].Store, m.sites[0].ID, site.ID, m.now)
		storetest.AddPeer(m.t, s, site.ID, m.sites[0].ID, m.now)
		m.applyGate(site, m.sites[0].Gate(site.ID))
	}
}

func (m *agingMesh) raise() {
	id := fmt.Sprint("alert-", len(m.alerts))
	a := federation.NewAlert{
		Title: id, Source: oneOf(m, "ids", "edr"), Severity: oneOf(m, federation.Low, federation.High, federation.Critical),
	}.Alert(id, m.now)
	m.t.Log(m.now, "raise", id, a.Source, a.Severity)
	_, _, err := m.sites[0].Store.RaiseAlert(m.t.Context(), a, nil)
	m.alerts = append(m.alerts, dbtest.Must(id, err)(m.t))
}

// alertAt returns an alert, which has the same ID at each site.
func (m *agingMesh) alertAt(s *dbtest.LogSite, id string) (federation.Alert, bool) {
	a, err := s.Store.Alert(m.t.Context(), id)
	return a, err == nil
}

func (m *agingMesh) note() {
	s, id := oneOf(m, m.sites[0], m.peer()), oneOf(m, m.alerts...)
	if _, ok := m.alertAt(s, id); ok {
		m.t.Log(m.now, s.ID, "writes about", id)
		dbtest.Must(s.Store.AppendEntry(m.t.Context(), s.ID, id, m.now, func([]federation.Entry) (logdb.NewEntry, error) {
			return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "seen"}}, nil
		}))(m.t)
	}
}

func (m *agingMesh) change() {
	if a, ok := m.alertAt(m.sites[0], oneOf(m, m.alerts...)); ok {
		m.t.Log(m.now, "change", a.ID)
		patch := federation.AlertPatch{Status: oneOf(m, federation.AlertStatuses()...)}
		dbtest.Must(m.sites[0].Store.UpdateAlert(m.t.Context(), m.sites[0].ID, a.ID, patch, m.now, nil))(m.t)
	}
}

func (m *agingMesh) setGate() {
	m.applyGate(m.peer(), federation.Gate{
		MinSeverity:   oneOf(m, federation.Low, federation.High, federation.Critical),
		ExceptSources: oneOf(m, nil, nil, []string{"ids"}),
	})
}

func (m *agingMesh) setHold() {
	m.hold = oneOf(m, "", "", federation.HoldUnchecked)
	for _, peer := range m.sites[1:] {
		m.applyGate(peer, m.sites[0].Gate(peer.ID))
	}
}

func (m *agingMesh) applyGate(peer *dbtest.LogSite, g federation.Gate) {
	g.Hold = m.hold
	was, isKnown := m.sites[0].Gates[peer.ID]
	if m.isWidened && audience.AdmitsMore(was, g) {
		m.discardBackupOfOrigin()
	}
	m.isWidened = m.isWidened || !isKnown || audience.AdmitsMore(g, was)
	m.t.Log(m.now, "gate of", peer.ID, g.MinSeverity, g.ExceptSources, g.Hold)
	m.sites[0].Gates[peer.ID] = g
	dbtest.Must(0, m.sites[0].Store.OfferEntries(m.t.Context(), peer.ID, g, m.now))(m.t)
}

// meet gives a peer the alerts that the backlog or a reconciliation can bring, and interrupts the exchange of the logs.
func (m *agingMesh) meet() {
	origin, peer, ctx := m.sites[0], m.peer(), m.t.Context()
	m.t.Log(m.now, "meet", peer.ID)
	for _, id := range m.alerts {
		a, ok := m.alertAt(origin, id)
		if copied, _ := m.alertAt(peer, id); !ok || copied.Version >= a.Version || !logsync.IsAdmitted(origin.Gate(peer.ID), a) {
			continue
		}
		if m.now.Sub(a.UpdatedAt) > week {
			if a.UpdatedAt.Before(m.joined[peer.ID]) || a.IsClosed() {
				continue
			}
			if dbtest.Must(origin.Store.Resend(ctx, peer.ID, []string{id}, m.now, func(federation.Alert) (outboxdb.Outgoing, bool, error) {
				return outboxdb.Outgoing{AlertID: id, Version: a.Version, Payload: []byte("{}")}, true, nil
			}))(m.t) == 0 {
				continue
			}
		}
		m.t.Log("  it gets", id)
		dbtest.Must(peer.Store.ReceiveAlerts(ctx, []federation.Alert{federation.Share(a, dbtest.Own).Received(id, m.now)}, nil))(m.t)
	}
	dbtest.ReadPages(m.t, *peer, *origin, m.now, oneOf(m, 1, 2, 100))
	dbtest.ReadPages(m.t, *origin, *peer, m.now, oneOf(m, 1, 100))
}

func (m *agingMesh) backUp(s *dbtest.LogSite) {
	m.t.Log(m.now, "backup of", s.ID)
	m.isWidened = m.isWidened && s != m.sites[0]
	m.backups[s.ID] = backup(m.t, s.Store, filepath.Join(m.t.TempDir(), "backup.db"))
}

// discardBackupOfOrigin avoids the exception in docs/design/site-log.md: a restored origin knows neither of a gate that
// has come and gone since its backup, nor of the restore of a peer.
func (m *agingMesh) discardBackupOfOrigin() { delete(m.backups, m.sites[0].ID) }

// restore restores one site at a time, as the manual demands. People write before the peers notice it.
func (m *agingMesh) restore(s *dbtest.LogSite) {
	if m.backups[s.ID] == nil {
		return
	}
	m.exchangeLogs()
	m.t.Log(m.now, "restore of", s.ID)
	s.Store = m.open(m.backups[s.ID])
	dbtest.DB(s.Store).SearchLimits.Step = 3
	m.isOriginRestored = m.isOriginRestored || s == m.sites[0]
	m.note()
	m.note()
	for _, peer := range m.sites[1:] {
		dbtest.ReadPages(m.t, *peer, *m.sites[0], m.now, 1)
	}
	if s != m.sites[0] {
		m.discardBackupOfOrigin()
	}
}

func (m *agingMesh) exchangeLogs() {
	for range 3 { // a restored site learns of its loss, gets the entries back, and forwards them
		for _, peer := range m.sites[1:] {
			m.now = m.now.Add(time.Second)
			dbtest.ReadLog(m.t, *peer, *m.sites[0], m.now)
			dbtest.ReadLog(m.t, *m.sites[0], *peer, m.now)
		}
	}
}

func (m *agingMesh) check() {
	m.t.Log(m.now, "check")
	m.exchangeLogs()
	origin := m.sites[0]
	for _, id := range m.alerts {
		timeline := func(s *dbtest.LogSite) []federation.Entry {
			return dbtest.Must(s.Store.EntriesAbout(m.t.Context(), federation.AboutAlert(origin.ID, id)))(m.t)
		}
		needs := func(s, from *dbtest.LogSite) {
			has := timeline(s)
			for _, e := range timeline(from) {
				if !slices.ContainsFunc(has, func(o federation.Entry) bool { return o.ID == e.ID }) {
					m.t.Fatalf("%s lacks the entry of %s about %s from %s, which %s has", s.ID, e.Site, id, e.At, from.ID)
				}
			}
		}
		a, isAtOrigin := m.alertAt(origin, id)
		for _, peer := range m.sites[1:] {
			needs(origin, peer)
			if _, has := m.alertAt(peer, id); has && isAtOrigin && logsync.IsAdmitted(origin.Gate(peer.ID), a) {
				needs(peer, origin)
			}
			tooOld := m.joined[peer.ID].Add(-week - 2*24*time.Hour)
			if got := timeline(peer); !m.isOriginRestored && a.UpdatedAt.Before(tooOld) && len(got) > 0 && got[0].Site == origin.ID &&
				got[0].At.Before(tooOld) {
				m.t.Fatalf("%s has an old entry about %s, which it never gets", peer.ID, id)
			}
		}
	}
}
