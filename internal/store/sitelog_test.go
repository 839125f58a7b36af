package store_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSitelogOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		fileGoesOnlyToSitesThatMayHaveItsEntries,
	)
}

// TestEntriesReachExactlyTheSitesThatMayHaveThem runs random notes, changes of alerts and gates, outages and restored
// databases at three sites. When all sites have read the logs of the others, each entry must be at every site that may
// have it, and nowhere else.
func TestEntriesReachExactlyTheSitesThatMayHaveThem(t *testing.T) {
	plaintest.Long(t)
	migrated := dbtest.Must(store.Open(t.Context(), "sqlite:"+filepath.Join(t.TempDir(), "migrated.db")))(t)
	dbtest.Must(migrated.Migrate(t.Context()))(t)
	empty := backup(t, migrated, filepath.Join(t.TempDir(), "empty.db"))
	if err := migrated.Close(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(rt *rapid.T) {
		now := dbtest.T0
		dir, copies := t.TempDir(), 0
		open := func(content []byte) *store.Store {
			copies++
			path := filepath.Join(dir, strconv.Itoa(copies)+".db")
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			return dbtest.Must(store.Open(t.Context(), "sqlite:"+path))(t)
		}
		sites := map[federation.SiteID]*dbtest.LogSite{}
		ids := []federation.SiteID{"site-a", "site-b", "site-c"}
		for _, id := range ids {
			sites[id] = &dbtest.LogSite{ID: id, Store: open(empty), Gates: map[federation.SiteID]federation.Gate{}}
		}
		defer func() {
			for _, s := range sites {
				_ = s.Store.Close() // a restored site has another store
			}
		}()
		alerts := map[string]federation.SiteID{} // ID to origin
		written := map[string]federation.Entry{}
		backups := map[federation.SiteID][]byte{}
		lost := map[string]bool{} // entries that no site had any more after a database was restored
		pick := func(name string) *dbtest.LogSite { return sites[rapid.SampledFrom(ids).Draw(rt, name)] }
		// share copies the present version of an alert to the sites whose gates admit it.
		share := func(origin *dbtest.LogSite, a federation.Alert) {
			for _, peer := range ids {
				if g := origin.Gate(peer); peer != origin.ID && logsync.IsAdmitted(g, a) {
					copied := federation.Share(a, federation.Identity{ID: origin.ID, Name: string(origin.ID)}).
						Received("at-"+string(peer)+"-"+a.ID, now)
					dbtest.Must(sites[peer].Store.ReceiveAlerts(t.Context(), []federation.Alert{copied}, nil))(t)
				}
			}
		}
		local := func(s *dbtest.LogSite, id string) string {
			if alerts[id] == s.ID {
				return id
			}
			return "at-" + string(s.ID) + "-" + id
		}
		steps := rapid.IntRange(5, 25).Draw(rt, "steps")
		for step := range steps {
			now = now.Add(time.Second)
			switch rapid.SampledFrom([]string{"raise", "note", "note", "note", "read", "read", "edit", "gate", "backup",
				"restore"}).Draw(rt, "step") {
			case "raise":
				s := pick("site")
				n := federation.NewAlert{
					Title: "alert " + strconv.Itoa(step), Source: "test",
					Severity: rapid.SampledFrom([]federation.Severity{federation.Low, federation.High}).Draw(rt, "severity"),
				}
				a := n.Alert("alert-"+strconv.Itoa(step), now)
				if _, _, err := s.Store.RaiseAlert(t.Context(), a, nil); err != nil {
					t.Fatal(err)
				}
				alerts[a.ID] = s.ID
				share(s, a)
			case "note":
				if len(alerts) == 0 {
					continue
				}
				s, id := pick("site"), rapid.SampledFrom(slices.Sorted(maps.Keys(alerts))).Draw(rt, "alert")
				only := rapid.IntRange(0, 4).Draw(rt, "this site only") == 0
				e, err := s.Store.AppendEntry(t.Context(), s.ID, local(s, id), now,
					func([]federation.Entry) (logdb.NewEntry, error) {
						return logdb.NewEntry{
							Kind: federation.EntryNote, Body: federation.NoteBody{Text: "note " + strconv.Itoa(step)}, ThisSiteOnly: only,
						}, nil
					})
				if err == nil { // the site may not have the alert
					written[e.ID] = e
				}
			case "read":
				reader, unreachable := pick("reader"), pick("unreachable")
				for _, peer := range ids {
					if peer != reader.ID && peer != unreachable.ID {
						dbtest.ReadLog(t, *reader, *sites[peer], now)
					}
				}
			case "edit":
				for _, id := range slices.Sorted(maps.Keys(alerts)) {
					s := sites[alerts[id]]
					a, err := s.Store.UpdateAlert(t.Context(), "", id, federation.AlertPatch{Severity: federation.Critical}, now, nil)
					if err == nil {
						share(s, a)
					}
					break
				}
			case "gate":
				s, peer := pick("site"), pick("peer")
				s.Gates[peer.ID] = federation.Gate{
					MinSeverity: rapid.SampledFrom([]federation.Severity{federation.Critical, federation.High, federation.Low}).
						Draw(rt, "minimum"),
				}
			case "backup":
				for _, id := range ids {
					copies++
					backups[id] = backup(t, sites[id].Store, filepath.Join(dir, strconv.Itoa(copies)+".db"))
				}
			case "restore":
				s := pick("site")
				if backups[s.ID] == nil {
					continue
				}
				if err := s.Store.Close(); err != nil {
					t.Fatal(err)
				}
				s.Store = open(backups[s.ID])
				for id := range written {
					if !slices.ContainsFunc(ids, func(site federation.SiteID) bool { return hasEntry(t, sites[site].Store, id) }) {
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
						dbtest.ReadLog(t, *sites[reader], *sites[peer], now)
					}
				}
			}
		}
		for id, e := range written {
			_, alertID, _ := e.Alert()
			origin := sites[alerts[alertID]]
			if !hasEntry(t, sites[e.Site].Store, id) {
				if !lost[id] {
					rt.Fatalf("%s has lost its entry about %s", e.Site, alertID)
				}
				continue
			}
			a, err := origin.Store.Alert(t.Context(), alertID)
			for _, site := range ids {
				want := site == e.Site ||
					e.TLP.Shareable() && (site == origin.ID || err == nil && logsync.IsAdmitted(origin.Gate(site), a))
				got := hasEntry(t, sites[site].Store, id)
				if want && !got {
					rt.Fatalf("%s lacks the entry of %s about %s of %s", site, e.Site, alertID, origin.ID)
				}
				if got && !e.TLP.Shareable() && site != e.Site {
					rt.Fatalf("%s has an entry that must stay at %s", site, e.Site)
				}
			}
		}
	})
}

func hasEntry(t *testing.T, s *store.Store, id string) bool {
	t.Helper()
	n := dbtest.Must(dbtest.DB(s).Reader.NewSelect().Model((*logdb.Row)(nil)).Where("id = ?", id).Count(t.Context()))(t)
	return n > 0
}

// backup copies a SQLite database to a file and returns its content.
func backup(t *testing.T, s *store.Store, path string) []byte {
	t.Helper()
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "VACUUM INTO ?", path); err != nil {
		t.Fatal(err)
	}
	return dbtest.Must(os.ReadFile(path))(t)
}

func TestRestoredSiteGetsBackItsNotes(t *testing.T) {
	open := func(path string) *store.Store { return dbtest.Must(store.Open(t.Context(), "sqlite:"+path))(t) }
	dir := t.TempDir()
	a, b := dbtest.LogSite{ID: "site-a", Store: open(filepath.Join(dir, "a.db"))}, dbtest.LogSite{
		ID: "site-b", Store: open(filepath.Join(dir, "b.db")),
	}
	defer func() { dbtest.Equal(t, "closing", b.Store.Close(), nil) }()
	dbtest.Must(a.Store.Migrate(t.Context()))(t)
	dbtest.Must(b.Store.Migrate(t.Context()))(t)
	alert := federation.NewAlert{Title: "Beacon", Source: "test", Severity: federation.High}.Alert("alert-1", dbtest.T0)
	if _, _, err := a.Store.RaiseAlert(t.Context(), alert, nil); err != nil {
		t.Fatal(err)
	}
	note := func(text string) federation.Entry {
		return dbtest.Must(a.Store.AppendEntry(t.Context(), a.ID, alert.ID, dbtest.T0,
			func([]federation.Entry) (logdb.NewEntry, error) {
				return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: text}}, nil
			}))(t)
	}
	note("before the backup")
	nothingNew := map[federation.SiteID]int64{b.ID: 0}
	dbtest.Must(a.Store.RecordLogPositions(t.Context(), nothingNew))(t)
	if _, ok, err := a.Store.ClaimLog(t.Context(), dbtest.T0, 10); !ok || err != nil {
		t.Fatalf("site-a does not ask site-b for the first time: %v", err)
	}
	dbtest.ReadLog(t, a, b, dbtest.T0)
	saved := filepath.Join(dir, "saved.db")
	backup(t, a.Store, saved)
	lost := note("after the backup")
	dbtest.ReadLog(t, b, a, dbtest.T0)

	dbtest.Equal(t, "closing", a.Store.Close(), nil)
	a.Store = open(saved)
	defer func() { dbtest.Equal(t, "closing", a.Store.Close(), nil) }()
	later := note("after the restore") // gets the position that the lost note had
	dbtest.ReadLog(t, b, a, dbtest.After(time.Minute))
	dbtest.Must(a.Store.RecordLogPositions(t.Context(), nothingNew))(t)
	if read, ok, err := a.Store.ClaimLog(t.Context(), dbtest.After(2*time.Minute), 10); !ok ||
		read.Peer != b.ID || err != nil {
		t.Errorf("site-a does not ask site-b for the lost note: %+v, %v", read, err)
	}
	dbtest.ReadLog(t, a, b, dbtest.After(2*time.Minute))
	if !hasEntry(t, a.Store, lost.ID) {
		t.Error("site-a did not get back the note that it had lost")
	}
	if !hasEntry(t, b.Store, later.ID) {
		t.Error("site-b lacks the note that site-a wrote after the restore")
	}
}

func fileGoesOnlyToSitesThatMayHaveItsEntries(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := federation.NewAlert{Title: "mine", Severity: federation.Medium, Source: "suricata"}.Alert(dbtest.NewID(t),
		dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	data, sum := dbtest.FileContent(1, 9)
	if err := dbtest.Upload(t, s, dbtest.NewID(t), data, sum, dbtest.T0); err != nil {
		t.Fatal(err)
	}
	may := func(min federation.Severity) bool {
		return dbtest.Must(s.MayShareFile(t.Context(), dbtest.Own.ID, "site-b", federation.Gate{MinSeverity: min}, sum))(t)
	}
	if may(federation.Low) {
		t.Error("a peer may have a file that no entry names")
	}
	dbtest.Must(dbtest.Attach(t, s, a.ID, sum, dbtest.T0))(t)
	if !may(federation.Low) || may(federation.High) {
		t.Errorf("with a gate that admits the alert: %t; with another gate: %t", may(federation.Low), may(federation.High))
	}
}

func TestNewSiteHasSameActiveIndicatorsAsTheirAuthor(t *testing.T) {
	author := dbtest.LogSite{ID: dbtest.Own.ID, Store: dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)}
	late := dbtest.LogSite{ID: "site-z", Store: dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)}
	values := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"203.0.113.1", "203.0.113.2"}), 1, 2, rapid.ID)
	rapid.Check(t, func(rt *rapid.T) {
		for _, s := range []dbtest.LogSite{author, late} {
			dbtest.EmptyTables(t, s.Store, "site_log", "log_peers", "indicators")
		}
		day := 0
		for range rapid.IntRange(2, 6).Draw(rt, "steps") {
			var all []federation.Indicator
			label := rapid.SampledFrom([]federation.TLP{federation.TLPAmber, federation.TLPGreen, federation.TLPRed})
			for _, value := range values.Draw(rt, "values") {
				i := dbtest.WatchedFor(value, "")
				i.Until, i.TLP = dbtest.Days(day+rapid.SampledFrom([]int{7, 365, 60}).Draw(rt, "days")), label.Draw(rt, "label")
				all = append(all, i)
			}
			if rapid.IntRange(0, 2).Draw(rt, "withdraw") == 2 {
				dbtest.Must(author.Store.WithdrawIndicators(t.Context(), dbtest.Own.ID, all, dbtest.Days(day)))(t)
			} else {
				dbtest.AddIndicators(t, author.Store, dbtest.Days(day), all...)
			}
			day += rapid.SampledFrom([]int{1, 40}).Draw(rt, "wait")
			dbtest.ExpireIndicators(t, author.Store, dbtest.Days(day))
		}
		dbtest.ReadLog(t, late, author, dbtest.Days(day))
		got, want := dbtest.ActiveIndicators(t, late.Store, dbtest.Days(day)),
			dbtest.ActiveIndicators(t, author.Store, dbtest.Days(day))
		if !slices.Equal(got, want) {
			rt.Fatalf("the new site has %v, the author %v", got, want)
		}
	})
}
