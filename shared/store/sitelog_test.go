package store

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/uptrace/bun"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

// logSite is a site in the tests of the site log, with its database and the backups of it.
type logSite struct {
	id    federation.SiteID
	store *Store
	gates map[federation.SiteID]federation.Gate
}

func (s logSite) gate(peer federation.SiteID) federation.Gate {
	if g, ok := s.gates[peer]; ok {
		return g
	}
	return federation.Gate{MinSeverity: federation.High}
}

// readLog lets site read the whole log of peer, as the function sitelog does. It returns whether anything was new.
func readLog(t *testing.T, site, peer logSite, at time.Time) (isNew bool) {
	t.Helper()
	ctx := t.Context()
	for {
		var row logPeerRow
		err := site.store.db.write(ctx, "reading", func(ctx context.Context, tx bun.Tx) error {
			r, err := lockLogPeer(ctx, tx, peer.id)
			row = *r
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		page, err := peer.store.EntriesFor(ctx, peer.id, site.id, EntriesRequest{row.Read, row.Recovery}, peer.gate(site.id), at, 2000,
			func(e *federation.Entry) { e.Key, e.Signature = "key", "signature" })
		if err != nil {
			t.Fatal(err)
		}
		accept := func(e federation.Entry, _ int64) error {
			if may, _ := e.MaySend(site.id, peer.id); !may {
				t.Fatalf("%s sent %s an entry of %s about %s", peer.id, site.id, e.Site, e.About)
			}
			return nil
		}
		stored, err := site.store.StoreEntries(ctx, site.id, peer.id, row.Read, page, at, accept)
		if err != nil {
			t.Fatal(err)
		}
		isNew = isNew || len(stored) > 0
		if !page.More {
			return isNew
		}
	}
}

// TestEntriesReachExactlyTheSitesThatMayHaveThem runs random notes, changes of alerts and gates, outages and restored
// databases at three sites. When all sites have read the logs of the others, each entry must be at every site that may have
// it, and nowhere else.
func TestEntriesReachExactlyTheSitesThatMayHaveThem(t *testing.T) {
	natstest.Long(t)
	migrated := must(Open(t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "migrated.db")))(t)
	must(migrated.Migrate(t.Context()))(t)
	empty := backup(t, migrated, filepath.Join(t.TempDir(), "empty.db"))
	if err := migrated.Close(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(rt *rapid.T) {
		now := t0
		dir, copies := t.TempDir(), 0
		open := func(content []byte) *Store {
			copies++
			path := filepath.Join(dir, strconv.Itoa(copies)+".db")
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			return must(Open(t.Context(), "sqlite:"+path))(t)
		}
		sites := map[federation.SiteID]*logSite{}
		ids := []federation.SiteID{"site-a", "site-b", "site-c"}
		for _, id := range ids {
			sites[id] = &logSite{id: id, store: open(empty), gates: map[federation.SiteID]federation.Gate{}}
		}
		defer func() {
			for _, s := range sites {
				_ = s.store.Close() // a restored site has another store
			}
		}()
		alerts := map[string]federation.SiteID{} // ID to origin
		written := map[string]federation.Entry{}
		backups := map[federation.SiteID][]byte{}
		lost := map[string]bool{} // entries that no site had any more after a database was restored
		pick := func(name string) *logSite { return sites[rapid.SampledFrom(ids).Draw(rt, name)] }
		// share copies the present version of an alert to the sites whose gates admit it.
		share := func(origin *logSite, a federation.Alert) {
			for _, peer := range ids {
				if g := origin.gate(peer); peer != origin.id && isAdmitted(g, a) {
					copied := federation.Share(a, federation.Identity{ID: origin.id, Name: string(origin.id)}).Received("at-"+string(peer)+"-"+a.ID, now)
					must(sites[peer].store.ReceiveAlerts(t.Context(), []federation.Alert{copied}, nil))(t)
				}
			}
		}
		local := func(s *logSite, id string) string {
			if alerts[id] == s.id {
				return id
			}
			return "at-" + string(s.id) + "-" + id
		}
		steps := rapid.IntRange(5, 25).Draw(rt, "steps")
		for step := range steps {
			now = now.Add(time.Second)
			switch rapid.SampledFrom([]string{"raise", "note", "note", "note", "read", "read", "edit", "gate", "backup", "restore"}).Draw(rt, "step") {
			case "raise":
				s := pick("site")
				n := federation.NewAlert{Title: "alert " + strconv.Itoa(step), Source: "test", Severity: rapid.SampledFrom([]federation.Severity{federation.Low, federation.High}).Draw(rt, "severity")}
				a := n.Alert("alert-"+strconv.Itoa(step), now)
				if _, _, err := s.store.RaiseAlert(t.Context(), a, nil); err != nil {
					t.Fatal(err)
				}
				alerts[a.ID] = s.id
				share(s, a)
			case "note":
				if len(alerts) == 0 {
					continue
				}
				s, id := pick("site"), rapid.SampledFrom(slices.Sorted(maps.Keys(alerts))).Draw(rt, "alert")
				only := rapid.IntRange(0, 4).Draw(rt, "this site only") == 0
				e, err := s.store.AppendEntry(t.Context(), s.id, local(s, id), now, func([]federation.Entry) (NewEntry, error) {
					return NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "note " + strconv.Itoa(step)}, ThisSiteOnly: only}, nil
				})
				if err == nil { // the site may not have the alert
					written[e.ID] = e
				}
			case "read":
				reader, unreachable := pick("reader"), pick("unreachable")
				for _, peer := range ids {
					if peer != reader.id && peer != unreachable.id {
						readLog(t, *reader, *sites[peer], now)
					}
				}
			case "edit":
				for _, id := range slices.Sorted(maps.Keys(alerts)) {
					s := sites[alerts[id]]
					a, err := s.store.UpdateAlert(t.Context(), "", id, federation.AlertPatch{Severity: federation.Critical}, now, nil)
					if err == nil {
						share(s, a)
					}
					break
				}
			case "gate":
				s, peer := pick("site"), pick("peer")
				s.gates[peer.id] = federation.Gate{MinSeverity: rapid.SampledFrom([]federation.Severity{federation.Critical, federation.High, federation.Low}).Draw(rt, "minimum")}
			case "backup":
				for _, id := range ids {
					copies++
					backups[id] = backup(t, sites[id].store, filepath.Join(dir, strconv.Itoa(copies)+".db"))
				}
			case "restore":
				s := pick("site")
				if backups[s.id] == nil {
					continue
				}
				if err := s.store.Close(); err != nil {
					t.Fatal(err)
				}
				s.store = open(backups[s.id])
				for id := range written {
					if !slices.ContainsFunc(ids, func(site federation.SiteID) bool { return hasEntry(t, sites[site].store, id) }) {
						lost[id] = true
					}
				}
			}
		}
		for range 2 * len(ids) { // an entry travels over at most two links, and after a restore back again
			now = now.Add(time.Second)
			for _, reader := range ids {
				for _, peer := range ids {
					if reader != peer {
						readLog(t, *sites[reader], *sites[peer], now)
					}
				}
			}
		}
		for id, e := range written {
			_, alertID, _ := e.Alert()
			origin := sites[alerts[alertID]]
			if !hasEntry(t, sites[e.Site].store, id) {
				if !lost[id] {
					rt.Fatalf("%s has lost its entry about %s", e.Site, alertID)
				}
				continue
			}
			a, err := origin.store.Alert(t.Context(), alertID)
			for _, site := range ids {
				want := site == e.Site || e.TLP.Shareable() && (site == origin.id || err == nil && isAdmitted(origin.gate(site), a))
				got := hasEntry(t, sites[site].store, id)
				if want && !got {
					rt.Fatalf("%s lacks the entry of %s about %s of %s", site, e.Site, alertID, origin.id)
				}
				if got && !e.TLP.Shareable() && site != e.Site {
					rt.Fatalf("%s has an entry that must stay at %s", site, e.Site)
				}
			}
		}
	})
}

func hasEntry(t *testing.T, s *Store, id string) bool {
	t.Helper()
	n := must(s.db.reader.NewSelect().Model((*entryRow)(nil)).Where("id = ?", id).Count(t.Context()))(t)
	return n > 0
}

// backup copies a SQLite database to a file and returns its content.
func backup(t *testing.T, s *Store, path string) []byte {
	t.Helper()
	if _, err := s.db.writer.ExecContext(t.Context(), "VACUUM INTO ?", path); err != nil {
		t.Fatal(err)
	}
	return must(os.ReadFile(path))(t)
}

func TestRestoredSiteGetsBackItsNotes(t *testing.T) {
	open := func(path string) *Store { return must(Open(t.Context(), "sqlite:"+path))(t) }
	dir := t.TempDir()
	a, b := logSite{id: "site-a", store: open(filepath.Join(dir, "a.db"))}, logSite{id: "site-b", store: open(filepath.Join(dir, "b.db"))}
	defer func() { equal(t, "closing", b.store.Close(), nil) }()
	must(a.store.Migrate(t.Context()))(t)
	must(b.store.Migrate(t.Context()))(t)
	alert := federation.NewAlert{Title: "Beacon", Source: "test", Severity: federation.High}.Alert("alert-1", t0)
	if _, _, err := a.store.RaiseAlert(t.Context(), alert, nil); err != nil {
		t.Fatal(err)
	}
	note := func(text string) federation.Entry {
		return must(a.store.AppendEntry(t.Context(), a.id, alert.ID, t0, func([]federation.Entry) (NewEntry, error) {
			return NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: text}}, nil
		}))(t)
	}
	note("before the backup")
	nothingNew := map[federation.SiteID]int64{b.id: 0}
	must(a.store.RecordLogPositions(t.Context(), nothingNew))(t)
	if _, ok, err := a.store.ClaimLog(t.Context(), t0, 10); !ok || err != nil {
		t.Fatalf("site-a does not ask site-b for the first time: %v", err)
	}
	readLog(t, a, b, t0)
	saved := filepath.Join(dir, "saved.db")
	backup(t, a.store, saved)
	lost := note("after the backup")
	readLog(t, b, a, t0)

	equal(t, "closing", a.store.Close(), nil)
	a.store = open(saved)
	defer func() { equal(t, "closing", a.store.Close(), nil) }()
	later := note("after the restore") // gets the position that the lost note had
	readLog(t, b, a, after(time.Minute))
	must(a.store.RecordLogPositions(t.Context(), nothingNew))(t)
	if read, ok, err := a.store.ClaimLog(t.Context(), after(2*time.Minute), 10); !ok || read.Peer != b.id || err != nil {
		t.Errorf("site-a does not ask site-b for the lost note: %+v, %v", read, err)
	}
	readLog(t, a, b, after(2*time.Minute))
	if !hasEntry(t, a.store, lost.ID) {
		t.Error("site-a did not get back the note that it had lost")
	}
	if !hasEntry(t, b.store, later.ID) {
		t.Error("site-b lacks the note that site-a wrote after the restore")
	}
}
