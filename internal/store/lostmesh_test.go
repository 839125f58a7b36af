package store_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The sites of a lostMesh. The first one is the origin of all alerts, and the next two are hubs.
var lostSites = []federation.SiteID{"madrid", "frankfurt", "london", "paris", "oslo"}

const lostOrigin federation.SiteID = "madrid"

func isLostHub(id federation.SiteID) bool { return id == "frankfurt" || id == "london" }

// lostMesh connects the databases of sites with the calls that their functions make, in an order that a test chooses.
// Receivers check nothing, so each leak of a sender shows.
type lostMesh struct {
	t       *testing.T
	sites   map[federation.SiteID]*store.Store
	dsns    map[federation.SiteID]string
	backups map[federation.SiteID]string
	members []federation.SiteID // that have joined, and are neither lost nor revoked
	backlog map[federation.SiteID][]federation.SharedAlert
	clock   time.Time
}

func newLostMesh(t *testing.T, f dbtest.Fixture, members int) *lostMesh {
	t.Helper()
	m := &lostMesh{
		t: t, sites: map[federation.SiteID]*store.Store{}, dsns: map[federation.SiteID]string{}, clock: dbtest.T0,
		backups: map[federation.SiteID]string{}, backlog: map[federation.SiteID][]federation.SharedAlert{},
	}
	for i, id := range lostSites {
		if strings.HasPrefix(f.DSN, "sqlite:") {
			m.open(id, migrated.SQLite(t, filepath.Join(t.TempDir(), "site.db")))
		} else {
			m.open(id, migrated.Postgres(t))
		}
		if i < members {
			m.join(id)
		}
	}
	return m
}

func (m *lostMesh) open(id federation.SiteID, dsn string) {
	m.sites[id], m.dsns[id] = dbtest.Fixture{DSN: dsn}.Open(m.t), dsn
}

func (m *lostMesh) now() time.Time {
	m.clock = m.clock.Add(time.Millisecond)
	return m.clock
}

func (m *lostMesh) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *lostMesh) has(id federation.SiteID) bool { return slices.Contains(m.members, id) }

func (m *lostMesh) remove(id federation.SiteID) {
	m.members = slices.DeleteFunc(m.members, func(s federation.SiteID) bool { return s == id })
}

func (m *lostMesh) join(id federation.SiteID) {
	m.members = append(m.members, id)
	for _, site := range m.members {
		m.hear(site)
	}
	m.state()
}

// hear gives a site a heartbeat of each member, and the keys of all sites.
func (m *lostMesh) hear(site federation.SiteID) {
	var gossips []federation.Gossip
	keys := map[federation.SiteID]string{}
	for _, peer := range m.members {
		if keys[peer] = "key"; peer != site {
			gossips = append(gossips, dbtest.GossipOf(peer, m.now()))
		}
	}
	dbtest.Must(m.sites[site].RecordGossips(m.t.Context(), site, gossips, m.now(), dbtest.Ages))(m.t)
	dbtest.Must(m.sites[site].PinFirstSeen(m.t.Context(), keys, m.now()))(m.t)
	if !m.has(lostOrigin) {
		dbtest.Must(m.sites[site].PinKey(m.t.Context(), site, lostOrigin, "key", m.now()))(m.t)
		echoes := map[string]federation.Echo{
			federation.LinkID(site, lostOrigin): {At: m.now(), Outcome: federation.Disconnected},
		}
		dbtest.Must(m.sites[site].RecordEchoes(m.t.Context(), site, echoes, m.now(), dbtest.Ages))(m.t)
	}
}

func (m *lostMesh) loseOrigin() {
	m.remove(lostOrigin)
	for _, site := range m.members {
		m.hear(site)
	}
}

func (m *lostMesh) gates(site federation.SiteID) federation.Gates {
	high := federation.Gate{MinSeverity: federation.High}
	return dbtest.Must(m.sites[site].Gates(m.t.Context(), site, federation.Outbound, high))(m.t)
}

func signEntry(e *federation.Entry) { e.Key, e.Signature = "key", string(e.Body) }

// state is the heartbeat of the origin.
func (m *lostMesh) state() {
	if s := m.sites[lostOrigin]; m.has(lostOrigin) {
		m.check(s.StateAudiences(m.t.Context(), lostOrigin, m.gates(lostOrigin),
			dbtest.Must(s.Sites(m.t.Context(), lostOrigin))(m.t), m.now(),
			func(e *federation.Entry) error { signEntry(e); return nil }))
	}
}

// share adds a version of an alert to the backlog of each peer whose gate admits it.
func (m *lostMesh) share(a federation.Alert) {
	gates := m.gates(lostOrigin)
	for _, peer := range m.members[1:] {
		if a.Withheld() {
			m.backlog[peer] = slices.DeleteFunc(m.backlog[peer], func(s federation.SharedAlert) bool { return s.OriginID == a.ID })
		}
		if own, d := federation.PeerAudience(gates.For(peer)).Version(a); d.Admitted {
			s := federation.Share(own, federation.Identity{ID: lostOrigin})
			s.Audience = audience.Of(gates, a, peer)
			m.backlog[peer] = append(m.backlog[peer], s)
		}
	}
}

func (m *lostMesh) pull(site federation.SiteID) {
	m.receive(site, m.backlog[site], false)
	m.backlog[site] = nil
}

func (m *lostMesh) receive(site federation.SiteID, all []federation.SharedAlert, isLate bool) {
	b := intake.ReceivedBatch{IsLate: isLate}
	for _, s := range all {
		b.Alerts = append(b.Alerts, s.Received(s.OriginID, m.now()))
		if s.Retraction != nil || isLostHub(site) && s.Audience != nil {
			message := audience.Message{Payload: dbtest.Must(json.Marshal(s))(m.t)}
			b.Signed = append(b.Signed, audience.SignedAlert{Message: message, Alert: &s})
		}
	}
	dbtest.Must(m.sites[site].ReceiveBatch(m.t.Context(), b))(m.t)
}

// signed lists the messages of the origin that a holder offers a site.
func (m *lostMesh) signed(q audiencedb.SignedQuery) (all []federation.Held) {
	span := federation.Span{After: federation.Mark{At: dbtest.Days(-1)}, Until: dbtest.Days(1)}
	m.check(m.sites[q.Own].EachSigned(m.t.Context(), q, span, func(h federation.Held) bool {
		all = append(all, h)
		return true
	}))
	return all
}

// fetch lets a site request all messages of a holder, also those that the holder does not list for it.
func (m *lostMesh) fetch(site, holder federation.SiteID, onlyRetractions bool) {
	q := audiencedb.SignedQuery{Own: holder, Origin: lostOrigin, Peer: holder, OnlyRetractions: onlyRetractions}
	wanted := m.signed(q)
	var all []federation.SharedAlert
	for q.Peer = site; len(wanted) > 0; {
		messages, handled, err := m.sites[holder].SignedMessages(m.t.Context(), q, wanted, 5000)
		m.check(err)
		for _, message := range messages {
			var s federation.SharedAlert
			m.check(json.Unmarshal(message.Payload, &s))
			all = append(all, s)
		}
		wanted = wanted[handled:]
	}
	dbtest.Equal(m.t, "number of listed messages", len(m.signed(q)), len(all))
	m.receive(site, all, true)
}

// read lets a site read the log of a peer, and apply the erasures. It returns the number of transferred entries.
func (m *lostMesh) read(site, peer federation.SiteID, isCaughtUp bool) (n int) {
	ctx, s := m.t.Context(), m.sites[site]
	if !m.has(lostOrigin) {
		m.check(m.sites[peer].ForwardEntries(ctx, lostOrigin))
	}
	for more := true; more; {
		reader := dbtest.Must(s.AsReader(ctx))(m.t)
		q := logsync.EntriesRequest{After: reader.Sites[peer].Read, Reader: &reader, IsCaughtUp: isCaughtUp}
		m.check(dbtest.DB(s).Reader.NewRaw("SELECT COALESCE(max(recovery), 0) FROM log_peers WHERE peer = ?", peer).
			Scan(ctx, &q.Recovery))
		page := dbtest.Must(m.sites[peer].EntriesFor(ctx, peer, site, q, m.gates(peer).For(site), m.now(), 4000, signEntry))(m.t)
		dbtest.Must(s.StoreEntries(ctx, site, peer, q.After, page, m.now(), func(e federation.Entry, _ int64) error {
			if may, _ := e.MaySend(site, peer); !may && !reader.Accepts(e) {
				m.t.Errorf("%s would reject an entry of %s about %s from %s", site, e.Site, e.About, peer)
			}
			return nil
		}))(m.t)
		n, more = n+len(page.Entries), page.More
	}
	for dbtest.Must(s.HasNewErasures(ctx))(m.t) {
		due, _, err := s.EraseDue(ctx, site, m.now())
		m.check(err)
		// FinishErasure would rebuild the file, which takes most of the time.
		m.check(logdb.SaveErasure(ctx, dbtest.DB(s).Writer, logdb.ErasureRow{ID: due.ID}, "due_at"))
	}
	return n
}

func (m *lostMesh) eachPair(f func(site, peer federation.SiteID)) {
	for _, site := range m.members {
		for _, peer := range m.members {
			if site != peer {
				f(site, peer)
			}
		}
	}
}

// restore makes a backup of a site or, if it has one, returns to it. The restrictions survive, as in JetStream.
func (m *lostMesh) restore(site federation.SiteID) {
	ctx, file := m.t.Context(), m.backups[site]
	if file == "" {
		m.backups[site] = filepath.Join(m.t.TempDir(), "backup.db")
		m.check(store.CopyToFile(ctx, m.dsns[site], m.backups[site], func(int64) {}))
		return
	}
	restrictions := dbtest.Must(m.sites[site].Restrictions(ctx))(m.t)
	dsn := "sqlite:" + file
	if !strings.HasPrefix(m.dsns[site], "sqlite:") {
		dsn = postgrestest.Start(m.t)
		m.check(store.CopyFromFile(ctx, dsn, file, func(int64) {}))
	}
	m.open(site, dsn)
	delete(m.backups, site)
	for _, r := range restrictions {
		dbtest.Must(m.sites[site].ImportRestriction(ctx, site, r, m.now()))(m.t)
	}
	m.hear(site)
}

func (m *lostMesh) raise(title string, s federation.Severity, source string, label federation.TLP) federation.Alert {
	a := federation.NewAlert{
		Title: title, Severity: s, Source: source, TLP: label,
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}},
	}.Alert(dbtest.NewID(m.t), m.now())
	a, _, err := m.sites[lostOrigin].RaiseAlert(m.t.Context(), a, nil)
	m.check(err)
	m.share(a)
	return a
}

func (m *lostMesh) note(site federation.SiteID, alertID string, thisSiteOnly bool) {
	dbtest.Must(m.sites[site].AppendEntry(m.t.Context(), site, alertID, m.now(),
		func([]federation.Entry) (logdb.NewEntry, error) {
			return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "note"}, ThisSiteOnly: thisSiteOnly}, nil
		}))(m.t)
}

// alertView is the content that a site has of an alert.
type alertView struct {
	hasAlert, hasIOCs bool
	notes             []federation.Entry // that are not erased
}

func (m *lostMesh) view(site federation.SiteID, id string) (v alertView) {
	a, exists := dbtest.Must(m.sites[site].AlertsOf(m.t.Context(), []string{id}))(m.t)[id]
	v.hasAlert, v.hasIOCs = exists && a.Erased == "", len(a.IOCs) > 0
	v.notes = slices.DeleteFunc(dbtest.Must(m.sites[site].EntriesAbout(m.t.Context(), federation.AboutAlert(lostOrigin, id)))(m.t),
		func(e federation.Entry) bool { return e.Kind != federation.EntryNote || e.IsErased() })
	return v
}

func (v alertView) hasNote(id string) bool {
	return slices.ContainsFunc(v.notes, func(e federation.Entry) bool { return e.ID == id })
}
