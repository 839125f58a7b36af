package store_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uptrace/bun"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCasemeshOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		crossingAnswersLeaveOneOwner,
		sitesAgreeOnCasesAfterFailures,
		invitedSiteGetsWholeCase,
		siteWithLostInvitationGetsNoFurtherEntries,
		rebuiltSiteGetsNoFileOfFormerCase,
		reopenedCaseReturnsToSiteThatDeletedIt,
	)
}

// caseMesh contains sites that work on cases, each with its own database.
type caseMesh struct {
	t     *testing.T
	ids   []federation.SiteID
	sites map[federation.SiteID]*dbtest.LogSite
	now   time.Time
}

func newCaseMesh(t *testing.T, f dbtest.Fixture, n int) *caseMesh {
	t.Helper()
	m := &caseMesh{
		t: t, ids: []federation.SiteID{"a", "b", "c", "d"}[:n], sites: map[federation.SiteID]*dbtest.LogSite{},
		now: dbtest.T0,
	}
	for i, id := range m.ids {
		if i > 0 && strings.HasPrefix(f.DSN, "sqlite:") {
			f = dbtest.Fixture{DSN: migrated.SQLite(t, filepath.Join(t.TempDir(), string(id)+".db"))}
		} else if i > 0 {
			f = dbtest.Fixture{DSN: migrated.Postgres(t)}
		}
		m.sites[id] = &dbtest.LogSite{ID: id, Store: f.Migrated(t), Gates: map[federation.SiteID]federation.Gate{}}
	}
	return m
}

// read lets a site read the log of a peer.
func (m *caseMesh) read(site, peer federation.SiteID) (isNew bool) {
	m.t.Helper()
	m.now = m.now.Add(time.Second)
	return dbtest.ReadLog(m.t, *m.sites[site], *m.sites[peer], m.now)
}

// heal lets all sites read the logs of the others until nothing is new. After the first round, each site knows whether
// it has restored an older database and must ask again.
func (m *caseMesh) heal() {
	m.t.Helper()
	for round := range 20 {
		isNew := round == 0
		for _, site := range m.ids {
			for _, peer := range m.ids {
				if site != peer {
					isNew = m.read(site, peer) || isNew
				}
			}
		}
		if !isNew {
			return
		}
	}
	m.t.Fatal("the sites do not stop sending new entries")
}

// view returns the case as a site shows it. ok is false if the site has none with this ID.
func (m *caseMesh) view(site federation.SiteID, id string) (c federation.Case, ok bool) {
	m.t.Helper()
	return federation.MergeCase(dbtest.Must(casedb.CaseEntries(m.t.Context(), dbtest.DB(m.sites[site].Store).Reader,
		id))(m.t))
}

func (m *caseMesh) open(site federation.SiteID) (id string) {
	m.t.Helper()
	id = dbtest.NewID(m.t)
	dbtest.Must(dbtest.WriteCase(m.t.Context(), m.sites[site].Store, site, id, id,
		dbtest.OpenedAs("Beacon", federation.High)))(m.t)
	return id
}

// act lets a site write to a case. The action is one of note, invite, offer, withdraw, accept, reject, forget, close
// and reopen; to is the site of an invitation or an offer. It returns false if the state of the case at the site does
// not permit the action; see functions/timeline.
func (m *caseMesh) act(site federation.SiteID, action string, to federation.SiteID, id string) bool {
	m.t.Helper()
	m.now = m.now.Add(time.Second)
	c, ok := m.view(site, id)
	if !ok || !c.Participates(site) {
		return false
	}
	isOpen := c.Offer != nil && c.Offer.State == federation.OfferOpen
	isOwner, isOffered := c.Owner == site, isOpen && c.Offer.To == site
	answer := federation.AnswerBody{}
	if isOpen {
		answer.Offer = c.Offer.ID
	}
	n := dbtest.NoteOnCase(fmt.Sprint("by ", site))
	switch action {
	case "note":
	case "invite":
		ok, n = !c.Closed && !c.Participates(to), dbtest.Invited(to)
	case "offer":
		ok = isOwner && !isOpen && !c.Closed && to != site
		n = logdb.NewEntry{Kind: federation.EntryOffered, Body: federation.OfferBody{
			To: to, Term: c.Term, Assessment: "a", LastAction: "b", NextStep: "c", Blockers: "d",
		}}
	case "withdraw":
		ok, n = isOwner && isOpen && !c.Offer.Withdrawn, logdb.NewEntry{Kind: federation.EntryWithdrawn, Body: answer}
	case "accept":
		ok, n = isOffered, logdb.NewEntry{Kind: federation.EntryAccepted, Body: answer}
	case "reject":
		ok, n = isOffered, logdb.NewEntry{Kind: federation.EntryRejected, Body: answer}
	case "forget":
		if ok = isOwner && isOpen; ok {
			s := m.sites[site].Store
			if err := dbtest.DB(s).Write(m.t.Context(), "forgetting", func(ctx context.Context, tx bun.Tx) error {
				return casedb.EndOffers(ctx, tx, site, c.Offer.To, m.now)
			}); err != nil {
				m.t.Fatal(err)
			}
		}
		return ok
	case "close", "reopen":
		isClosing := action == "close"
		ok = isOwner && c.Closed != isClosing && (!isClosing || !isOpen || c.Offer.Withdrawn)
		n = logdb.NewEntry{Kind: federation.EntryChanged, Body: federation.ChangedBody{Term: c.Term, Closed: &isClosing}}
	default:
		m.t.Fatalf("unknown action %q", action)
	}
	if ok {
		dbtest.Must(dbtest.WriteCase(m.t.Context(), m.sites[site].Store, site, id, "", n))(m.t)
	}
	return ok
}

// crossingAnswersLeaveOneOwner follows the hand-overs in docs/use/cases.md. Site a owns the case and
// offers it to b. A step is "SITE ACTION [SITE]", "SITE reads SITE", or begins with "rejected:" if the action must not
// be possible.
func crossingAnswersLeaveOneOwner(t *testing.T, f dbtest.Fixture) {
	m := newCaseMesh(t, f, 3)
	for name, c := range map[string]struct {
		steps     string
		owner     federation.SiteID
		state     federation.OfferState
		withdrawn bool
	}{
		"accepted during the outage":  {"b reads a, b accept", "b", federation.OfferAccepted, false},
		"withdrawn before an answer":  {"b reads a, a withdraw", "a", federation.OfferRejected, true},
		"withdrawn before it arrived": {"a withdraw", "a", federation.OfferRejected, true},
		"accepted before withdrawal":  {"b reads a, a withdraw, b accept", "b", federation.OfferAccepted, true},
		"rejected before withdrawal":  {"b reads a, b reject, a withdraw", "a", federation.OfferRejected, true},
		"new offer before the answer": {
			"b reads a, a withdraw, rejected:a offer c, b reject, a reads b, a offer c, c reads a, c accept", "c",
			federation.OfferAccepted, false,
		},
		"forgotten": {"b reads a, a forget, a offer c", "a", federation.OfferOpen, false},
		"forgotten, answers later": {
			"b reads a, b accept, a forget, a offer c, c reads a, c accept", "c", federation.OfferAccepted, false,
		},
		"forgotten, offered once more": {"b reads a, b accept, a forget, a offer b", "a", federation.OfferOpen, false},
		"closed by the former owner": {
			"b reads a, b accept, a withdraw, a close, b close, b reopen", "b", federation.OfferAccepted, true,
		},
		"passed on during the outage": {
			"b reads a, b accept, b offer c, c reads b, a withdraw", "b", federation.OfferOpen, false,
		},
		"third site learns of it first": {
			"a invite c, b reads a, b accept, c reads b, c reads a", "b", federation.OfferAccepted, false,
		},
	} {
		id := m.open("a")
		if !m.act("a", "offer", "b", id) {
			t.Fatalf("%s: site a cannot offer its case", name)
		}
		for step := range strings.SplitSeq(c.steps, ", ") {
			words := strings.Fields(strings.TrimPrefix(step, "rejected:") + " .")
			site, action, to := federation.SiteID(words[0]), words[1], federation.SiteID(words[2])
			if action == "reads" {
				m.read(site, to)
			} else if want := !strings.HasPrefix(step, "rejected:"); m.act(site, action, to, id) != want {
				t.Errorf("%s: the step %q is possible: %t", name, step, !want)
			}
		}
		m.heal()
		for _, site := range m.ids {
			got, ok := m.view(site, id)
			if !ok && site == "c" { // not a participant
				continue
			}
			if got.Owner != c.owner || got.Offer.State != c.state || got.Offer.Withdrawn != c.withdrawn || got.Closed {
				t.Errorf("%s: site %s has owner %s, offer %+v, closed %t", name, site, got.Owner, got.Offer, got.Closed)
			}
		}
	}
}

// tables contains the rows of a database that the site log uses.
type tables struct {
	offers  []logdb.OfferRow
	entries []logdb.Row
	head    []logdb.Head
	peers   []logdb.PeerRow
	cases   []casedb.Row
	alerts  []casedb.CaseAlertRow
}

func (m *caseMesh) backup(site federation.SiteID) (b tables) {
	m.t.Helper()
	for _, rows := range []any{&b.entries, &b.head, &b.peers, &b.offers, &b.cases, &b.alerts} {
		if err := dbtest.DB(m.sites[site].Store).Reader.NewSelect().Model(rows).Scan(m.t.Context()); err != nil {
			m.t.Fatal(err)
		}
	}
	return b
}

func (m *caseMesh) restore(site federation.SiteID, b tables) {
	m.t.Helper()
	s := m.sites[site].Store
	if err := dbtest.DB(s).Write(m.t.Context(), "restoring", func(ctx context.Context, tx bun.Tx) error {
		for _, table := range []string{"site_log", "site_log_head", "log_peers", "log_offers", "cases", "case_alerts", "outbox"} {
			if _, err := tx.NewDelete().Table(table).Where("1 = 1").Exec(ctx); err != nil {
				return err
			}
		}
		for _, err := range []error{
			sqldb.InsertAll(ctx, tx, b.entries, false, "", nil), sqldb.InsertAll(ctx, tx, b.head, false, "", nil),
			sqldb.InsertAll(ctx, tx, b.peers, false, "", nil), sqldb.InsertAll(ctx, tx, b.offers, false, "", nil),
			sqldb.InsertAll(ctx, tx, b.cases, false, "", nil), sqldb.InsertAll(ctx, tx, b.alerts, false, "", nil),
		} {
			if err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		m.t.Fatal(err)
	}
}

// entryIDs returns the IDs of the entries about a case that a site has, in the order of the timeline.
func (m *caseMesh) entryIDs(site federation.SiteID, id string) (ids []string) {
	m.t.Helper()
	for _, e := range dbtest.Must(m.sites[site].Store.EntriesAbout(m.t.Context(), federation.AboutCase(id)))(m.t) {
		ids = append(ids, string(e.Site)+" "+string(e.Kind)+" "+e.ID)
	}
	return ids
}

// sitesAgreeOnCasesAfterFailures lets four sites work on cases while links fail, gates change and databases are
// restored. When all sites have read the logs of the others, the participating sites have the same entries and the same
// owner of each case, and no other site has any entry.
func sitesAgreeOnCasesAfterFailures(t *testing.T, f dbtest.Fixture) {
	m, runs, limit := newCaseMesh(t, f, 4), 0, 50
	if !strings.HasPrefix(f.DSN, "sqlite:") {
		limit = 5 // each statement takes longer
	}
	empty := m.backup("a")
	actions := []string{
		"note", "note", "invite", "offer", "offer", "withdraw", "accept", "accept", "reject", "forget", "close", "reopen",
	}
	rapid.Check(t, func(rt *rapid.T) {
		if runs++; runs > limit && !t.Failed() {
			return
		}
		for _, id := range m.ids {
			m.restore(id, empty)
			clear(m.sites[id].Gates)
		}
		pick := func(name string) federation.SiteID { return rapid.SampledFrom(m.ids).Draw(rt, name) }
		cases := []string{m.open("a"), m.open("b")}
		backups, isComplete := map[federation.SiteID]tables{}, true
		for range rapid.IntRange(5, 40).Draw(rt, "steps") {
			switch rapid.SampledFrom([]string{"act", "act", "act", "act", "read", "read", "read", "read", "gate", "backup",
				"restore"}).Draw(rt, "step") {
			case "act":
				m.act(pick("site"), rapid.SampledFrom(actions).Draw(rt, "action"), pick("to"),
					rapid.SampledFrom(cases).Draw(rt, "case"))
			case "read":
				if reader, peer := pick("reader"), pick("peer"); reader != peer {
					m.read(reader, peer)
				}
			case "gate":
				m.sites[pick("site")].Gates[pick("peer")] = federation.Gate{
					MinSeverity: rapid.SampledFrom(federation.Severities()).Draw(rt, "minimum"),
				}
			case "backup":
				for _, id := range m.ids {
					backups[id] = m.backup(id)
				}
			case "restore":
				if len(backups) == 0 {
					continue
				}
				if !isComplete { // only one database at a time can be restored without losses
					m.heal()
				}
				site := pick("site")
				m.restore(site, backups[site])
				isComplete = false
			}
		}
		m.heal()
		for _, id := range cases {
			m.checkAgreement(rt, id)
		}
	})
}

func (m *caseMesh) checkAgreement(rt *rapid.T, id string) {
	m.t.Helper()
	var first federation.Case
	for _, site := range m.ids {
		if c, ok := m.view(site, id); ok && first.ID == "" {
			first = c
		}
	}
	if first.ID == "" { // lost together with the database of the site that opened it
		return
	}
	entries := m.entryIDs(first.Owner, id)
	for _, site := range m.ids {
		got, has := m.entryIDs(site, id), first.Participates(site)
		if has && !slices.Equal(got, entries) {
			rt.Fatalf("sites %s and %s have different entries:\n%s\n\n%s", first.Owner, site, strings.Join(entries, "\n"),
				strings.Join(got, "\n"))
		}
		if !has && len(got) > 0 {
			rt.Fatalf("site %s has entries about a case of %v: %v", site, first.Sites, got)
		}
		if !has {
			continue
		}
		row := casedb.Row{ID: id}
		if err := dbtest.DB(m.sites[site].Store).Reader.NewSelect().Model(&row).WherePK().Scan(m.t.Context()); err != nil {
			rt.Fatal(err)
		}
		if row.Owner != first.Owner || row.Closed != first.Closed || !slices.Equal(row.Sites.V, first.Sites) {
			rt.Fatalf("site %s lists %+v, want %+v", site, row, first)
		}
	}
}

func invitedSiteGetsWholeCase(t *testing.T, f dbtest.Fixture) {
	m := newCaseMesh(t, f, 3)
	id := m.open("a")
	m.act("a", "invite", "b", id)
	m.heal()
	m.act("a", "note", "", id)
	m.act("b", "note", "", id)
	m.heal()
	dbtest.Equal(t, "entries at site c", len(m.entryIDs("c", id)), 0)
	m.act("b", "invite", "c", id) // by a site that does not own the case
	m.heal()
	for _, site := range m.ids {
		dbtest.Equal(t, "entries at site "+string(site), len(m.entryIDs(site, id)), 5)
	}
}

// The invitation comes after the earlier entries of a case. So a site can have these, but not return its invitation to
// a peer that has lost it.
func siteWithLostInvitationGetsNoFurtherEntries(t *testing.T, f dbtest.Fixture) {
	m := newCaseMesh(t, f, 2)
	id := m.open("a")
	backup := m.backup("a")
	m.act("a", "invite", "b", id)
	const oneEntry = 1 // a page has at least one, whatever its limit
	page := dbtest.Must(m.sites["a"].Store.EntriesFor(t.Context(), "a", "b", logsync.EntriesRequest{}, federation.Gate{},
		m.now, oneEntry, signEntry))(t)
	dbtest.Must(m.sites["b"].Store.StoreEntries(t.Context(), "b", "a", 0, page, m.now,
		func(federation.Entry, int64) error { return nil }))(t)
	m.restore("a", backup)
	m.act("a", "note", "", id)
	m.heal()
	c, isKnown := m.view("b", id)
	dbtest.Equal(t, "site b knows the case", isKnown, true)
	dbtest.Equal(t, "site b participates", c.Participates("b"), false)
	dbtest.Equal(t, "entries at site b", len(m.entryIDs("b", id)), 1)

	m.act("a", "invite", "b", id)
	m.heal()
	dbtest.Equal(t, "entries after a new invitation", len(m.entryIDs("b", id)), 3)
}

func rebuiltSiteGetsNoFileOfFormerCase(t *testing.T, f dbtest.Fixture) {
	m, ctx := newCaseMesh(t, f, 2), t.Context()
	s, id := m.sites["a"].Store, m.open("b")
	dbtest.Must(s.PinKey(ctx, "a", "b", "key", m.now))(t)
	m.act("b", "invite", "a", id)
	m.heal()
	data, sum := dbtest.FileContent(1, 9)
	if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	dbtest.Must(dbtest.WriteCase(ctx, s, "a", id, "", logdb.NewEntry{
		Kind: federation.EntryEvidence, Body: federation.EvidenceBody{Name: "memory.dmp", SHA256: sum, Size: 9},
	}))(t)
	may := func() bool { return dbtest.Must(s.MayShareFile(ctx, "a", "b", federation.Gate{}, sum))(t) }
	dbtest.Equal(t, "the former site may have the file", may(), true)
	dbtest.Must(s.AcceptRebuilt(ctx, "a", "b", "new key", m.now))(t)
	dbtest.Equal(t, "the rebuilt site may have the file", may(), false)
}

func reopenedCaseReturnsToSiteThatDeletedIt(t *testing.T, f dbtest.Fixture) {
	m := newCaseMesh(t, f, 2)
	id := m.open("a")
	m.act("a", "invite", "b", id)
	m.heal()
	m.act("b", "note", "", id)
	m.act("a", "close", "", id)
	m.heal()
	dbtest.Equal(t, "deleted cases",
		dbtest.Must(m.sites["b"].Store.DeleteClosedCases(t.Context(), m.now.Add(time.Hour), 10))(t), 1)
	m.act("a", "note", "", id)
	m.heal()
	if _, ok := m.view("b", id); ok {
		t.Error("a note returned the deleted case")
	}
	m.act("a", "reopen", "", id)
	m.heal()
	dbtest.Equal(t, "entries at site b", m.entryIDs("b", id), m.entryIDs("a", id))
	found := dbtest.Must(m.sites["b"].Store.Cases(t.Context(), casedb.CaseFilter{Closed: new(false)}))(t)
	dbtest.Equal(t, "open cases at site b", found.Total, 1)
}
