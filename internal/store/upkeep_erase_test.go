package store_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestErasureOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		erasureWithoutRightIsRejected,
		erasedRawLogLeavesNoNoteOfFunction,
		erasureOfPeerIsNotInToken,
		contentThatArrivesAfterItsErasureIsErased,
		primaryForwardsAlertUnlessOriginHasErasedIt,
		erasedAlertDoesNotReturnFromLogOrPeer,
		erasedAlertDoesNotReturnFromLogWhenMuteRulesChange,
		erasedAlertOfFirstVersionDoesNotReturnFromLog,
		waitingNotificationsOfErasedAlertAreDropped,
	)
}

// receive stores an entry of a peer. The peer must not have sent one before.
func receive(t *testing.T, s *store.Store, e federation.Entry) {
	t.Helper()
	dbtest.Must(s.StoreEntries(t.Context(), dbtest.Own.ID, e.Site, 0,
		logsync.EntriesPage{Entries: []federation.Entry{e}, Upto: 1}, dbtest.T0,
		func(e federation.Entry, _ int64) error { return e.Validate() }))(t)
}

func erasureBy(t *testing.T, site federation.SiteID, about string, b federation.ErasureBody) federation.Entry {
	t.Helper()
	return federation.Entry{
		ID: dbtest.NewID(t), Site: site, Kind: federation.EntryErasure, About: about, Order: 10, At: dbtest.T0,
		TLP: federation.TLPAmber, Body: dbtest.Must(federation.Marshal(b))(t),
	}
}

// applyDue applies the erasure that must be due at the given time, and reports whether the site has obeyed it.
func applyDue(t *testing.T, s *store.Store, at time.Time) bool {
	t.Helper()
	due, ok, err := s.EraseDue(t.Context(), dbtest.Own.ID, at)
	if err != nil || !ok {
		t.Fatalf("no erasure is due: %v", err)
	}
	if err := s.FinishErasure(t.Context(), dbtest.Own.ID, due, at); err != nil {
		t.Fatal(err)
	}
	return due.Obeyed
}

func erasureWithoutRightIsRejected(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := put(t, s, "mine", dbtest.T0, federation.New)
	note := writeNote(t, s, a.ID, dbtest.T0)
	claimed := dbtest.Must(note.Erasable())(t)
	claimed.Site = "site-c" // the peer claims to be the author
	for _, e := range []federation.Entry{
		erasureBy(t, "site-b", note.About, federation.ErasureBody{Target: federation.EraseAlert}),
		erasureBy(t, "site-c", note.About, federation.ErasureBody{Target: federation.EraseEntry, Entry: claimed}),
	} {
		receive(t, s, e)
		dbtest.Equal(t, "obeyed", applyDue(t, s, dbtest.T0), false)
		results := dbtest.Must(s.EntriesAbout(t.Context(), federation.AboutErasure(e.Site, e.ID)))(t)
		dbtest.Equal(t, "result", federation.ErasureStateAt(federation.Site{ID: dbtest.Own.ID}, results).State,
			federation.ErasureRejected)
	}
	dbtest.Equal(t, "title", dbtest.Must(s.Alert(t.Context(), a.ID))(t).Title, a.Title)
	dbtest.Equal(t, "note", dbtest.Must(s.EntriesAbout(t.Context(), note.About))(t)[0].Body, note.Body)
}

func contentThatArrivesAfterItsErasureIsErased(t *testing.T, f dbtest.Fixture) {
	s, a := f.Migrated(t), dbtest.Received(t, "1")
	a.RawLog = "secret"
	about := federation.AboutOf(dbtest.Own.ID, a)
	receive(t, s, erasureBy(t, "site-b", about, federation.ErasureBody{Target: federation.EraseRawLog}))
	note := federation.Entry{
		ID: dbtest.NewID(t), Site: "site-c", Kind: federation.EntryNote, About: about, Order: 1, At: dbtest.T0,
		TLP: federation.TLPAmber, Body: []byte(`{"text":"secret"}`),
	}
	applyDue(t, s, dbtest.T0)
	receive(t, s, erasureBy(t, "site-c", about,
		federation.ErasureBody{Target: federation.EraseEntry, Entry: dbtest.Must(note.Erasable())(t)}))
	applyDue(t, s, dbtest.After(time.Second))

	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, nil))(t)
	dbtest.Must(s.StoreEntries(t.Context(), dbtest.Own.ID, "site-b", 1,
		logsync.EntriesPage{Entries: []federation.Entry{note}, Upto: 2}, dbtest.T0,
		func(federation.Entry, int64) error { return nil }))(t)
	dbtest.Equal(t, "raw log on arrival", dbtest.Must(s.Alert(t.Context(), a.ID))(t).RawLog, "")
	applyDue(t, s, dbtest.After(time.Minute))
	dbtest.Equal(t, "raw log", dbtest.Must(s.Alert(t.Context(), a.ID))(t).RawLog, "")
	dbtest.Equal(t, "the note is erased", dbtest.Must(s.EntriesAbout(t.Context(), about))(t)[0].IsErased(), true)
}

func primaryForwardsAlertUnlessOriginHasErasedIt(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	byOrigin, onlyHere := dbtest.Received(t, "1"), dbtest.Received(t, "2")
	receive(t, s, erasureBy(t, "site-b", federation.AboutOf("", byOrigin), federation.ErasureBody{Target: federation.EraseAlert}))
	applyDue(t, s, dbtest.T0)
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{onlyHere}, nil))(t)
	order := upkeep.NewErasure{Target: federation.EraseAlert, ID: onlyHere.ID, Reason: "test", ThisSiteOnly: true}
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, order, dbtest.T0))(t)
	for want, a := range []federation.Alert{byOrigin, onlyHere} {
		dbtest.ClearOutbox(t, s)
		a.Version++
		payload := dbtest.Must(federation.Marshal(federation.Returned(a)))(t)
		dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, func([]intake.ReceivedAlert) []outboxdb.Outgoing {
			return []outboxdb.Outgoing{{Subject: "s", MsgID: a.ID, Payload: payload, Proof: &federation.Proof{Site: "site-b"}}}
		}))(t)
		dbtest.Equal(t, "title", dbtest.Must(s.Alert(t.Context(), a.ID))(t).Title, "Erased alert")
		dbtest.Equal(t, "forwarded messages", len(dbtest.Must(s.Outbox(t.Context(), 10))(t)), want)
	}
}

func erasedAlertDoesNotReturnFromLogOrPeer(t *testing.T, f dbtest.Fixture) {
	s, late := f.Migrated(t), dbtest.After(100*dbtest.Day)
	raise := func(observed, at time.Time) (federation.Record, federation.Outcome) {
		n := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", ObservedAt: &observed}
		r := dbtest.Must(n.Record(dbtest.NewID(t), at))(t)
		stored := dbtest.Must(s.RaiseAlerts(t.Context(), "", dbtest.EveryGate, []intake.NewRecord{{Record: r}}))(t)
		return r, stored.Records[0].Outcome
	}
	first, _ := raise(dbtest.T0, dbtest.T0)
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID,
		upkeep.NewErasure{Target: federation.EraseAlert, ID: first.Alert.ID, Reason: "r"}, dbtest.After(time.Hour)))(t)
	_, err := s.AppendEntry(t.Context(), dbtest.Own.ID, first.Alert.ID, late, nil)
	dbtest.IsFault(t, err, fault.Conflict, "erased")
	dbtest.Must(s.DeleteFindings(t.Context(), late, 10))(t)
	dbtest.Equal(t, "deleted alerts", dbtest.Must(s.DeleteClosedAlerts(t.Context(), late, late, 10))(t), 1)

	_, outcome := raise(dbtest.T0, late)
	dbtest.Equal(t, "the same record", outcome, federation.KnownAgain)
	dbtest.Must(s.RecoverAlerts(t.Context(), dbtest.Own.ID, []federation.Record{first}, late))(t)
	dbtest.Equal(t, "the returned alert", dbtest.Must(s.Alert(t.Context(), first.Alert.ID))(t).Title, "Erased alert")
	_, outcome = raise(late, late)
	dbtest.Equal(t, "a new event", outcome, federation.Created)
}

// readSecret stores the same record of a sensor log each time.
func readSecret(t *testing.T, s *store.Store, at time.Time) intake.StoredRecord {
	t.Helper()
	n := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", ObservedAt: &dbtest.T0}
	return dbtest.Raise(t, s, intake.NewRecord{Record: dbtest.Must(n.Record(dbtest.NewID(t), at))(t)}).Records[0]
}

func eraseAlert(t *testing.T, s *store.Store, id string, at time.Time) {
	t.Helper()
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, upkeep.NewErasure{Target: federation.EraseAlert, ID: id, Reason: "r"}, at))(t)
}

func erasedAlertDoesNotReturnFromLogWhenMuteRulesChange(t *testing.T, f dbtest.Fixture) {
	s, late := dbtest.NewMuteSite(t, f), dbtest.After(100*dbtest.Day)
	s.Mute(federation.NewMuteRule{Source: "edr"})
	a := readSecret(t, s.Store, s.Now).Alert
	dbtest.Equal(t, "muted", a.IsMuted(), true)
	eraseAlert(t, s.Store, a.ID, dbtest.After(time.Hour))
	dbtest.Must(s.DeleteFindings(t.Context(), late, 10))(t)
	dbtest.Equal(t, "with the rule", readSecret(t, s.Store, dbtest.After(dbtest.Day)).Outcome, federation.KnownAgain)
	dbtest.Equal(t, "after its end", readSecret(t, s.Store, late).Outcome, federation.KnownAgain)
}

func erasedAlertOfFirstVersionDoesNotReturnFromLog(t *testing.T, f dbtest.Fixture) {
	s, late := f.Migrated(t), dbtest.After(100*dbtest.Day)
	id := readSecret(t, s, dbtest.T0).Alert.ID
	dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), "UPDATE alerts SET match_key = ''"))(t) // as in 0.1.0
	dbtest.Must(s.DeleteFindings(t.Context(), late, 10))(t)
	eraseAlert(t, s, id, dbtest.After(time.Hour))
	dbtest.Equal(t, "outcome", readSecret(t, s, late).Outcome, federation.KnownAgain)
}

func waitingNotificationsOfErasedAlertAreDropped(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := put(t, s, "secret", dbtest.T0, federation.New)
	if err := s.AddNotifications(t.Context(), []federation.Notification{
		{Target: "chat", About: "alert/" + a.ID, Kind: federation.NotifyAlert, At: dbtest.T0, Body: []byte(`"secret"`)},
	}); err != nil {
		t.Fatal(err)
	}
	next := func() string {
		m, _, err := s.NextNotifications(t.Context(), "chat", "m", dbtest.T0, notifydb.NotificationLimits{Before: dbtest.T0, First: 5})
		return dbtest.Must(m.ID, err)(t)
	}
	dbtest.Equal(t, "message before", next(), "m") // its target does not answer
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID,
		upkeep.NewErasure{Target: federation.EraseAlert, ID: a.ID, Reason: "r"}, dbtest.T0))(t)
	dbtest.Equal(t, "message after", next(), "")
}

func erasedRawLogLeavesNoNoteOfFunction(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := put(t, s, "mine", dbtest.T0, federation.New)
	ofPerson := writeNote(t, s, a.ID, dbtest.T0)
	quote := func(site federation.SiteID) {
		receive(t, s, federation.Entry{
			ID: dbtest.NewID(t), Site: site, Kind: federation.EntryNote, About: ofPerson.About, Order: 50, At: dbtest.T0,
			Person: federation.FunctionPrefix + "quote", Verified: true, TLP: federation.TLPAmber, Body: []byte(`{"text":"secret"}`),
		})
	}
	quote("site-b")
	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, upkeep.NewErasure{Target: federation.EraseRawLog, ID: a.ID}, dbtest.T0))(t)
	quote("site-c") // it was on its way
	applyDue(t, s, dbtest.T0)
	isErased := map[federation.SiteID]bool{}
	for _, e := range dbtest.Must(s.EntriesAbout(t.Context(), ofPerson.About))(t) {
		if e.Kind == federation.EntryNote {
			isErased[e.Site] = e.IsErased()
		}
	}
	dbtest.Equal(t, "erased", isErased, map[federation.SiteID]bool{dbtest.Own.ID: false, "site-b": true, "site-c": true})
}

func erasureOfPeerIsNotInToken(t *testing.T, f dbtest.Fixture) {
	s, about := f.Migrated(t), federation.AboutOf(dbtest.Own.ID, dbtest.Received(t, "1"))
	receive(t, s, erasureBy(t, "site-b", about, federation.ErasureBody{Target: federation.EraseRawLog}))
	dbtest.Equal(t, "obeyed", applyDue(t, s, dbtest.T0), true)
	if own, _, err := s.TokenRestrictions(t.Context()); err != nil || own.Number != 0 {
		t.Errorf("the token names %+v (%v)", own, err)
	}
}

func TestConfirmedErasureLeavesNothingInFilesOfSQLite(t *testing.T) {
	t.Parallel()
	t.Run("written by 0.3.0", func(t *testing.T) { eraseInFiles(t, "PRAGMA secure_delete = 0", "") })
	t.Run("large", func(t *testing.T) {
		plaintest.Long(t)
		eraseInFiles(t, "CREATE TABLE large AS SELECT zeroblob(130 << 20)", federation.RemainsInLargeSQLite)
	})
}

func eraseInFiles(t *testing.T, setUp string, want federation.ErasureRemains) {
	path := filepath.Join(t.TempDir(), "site.db")
	s, a := storetest.OpenAt(t, path), dbtest.AlertOf(t, "login", dbtest.T0)
	a.Description, a.AffectedAssets = "the password is hunter2", []string{"hunter2"}
	a.RawLog = strings.Repeat("hunter2 ", 2000)
	dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), setUp))(t)
	dbtest.Raise(t, s, dbtest.Raising(a))
	dbtest.ClearOutbox(t, s)
	isInFiles := func() bool {
		return slices.ContainsFunc([]string{path, path + "-wal"}, func(file string) bool {
			return strings.Contains(string(dbtest.Must(os.ReadFile(file))(t)), "hunter2")
		})
	}
	e := dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, upkeep.NewErasure{Target: federation.EraseAlert, ID: a.ID}, dbtest.T0))(t)
	dbtest.Equal(t, "in the files before the confirmation", isInFiles(), true)
	applyDue(t, s, dbtest.T0)
	dbtest.Equal(t, "in the files", isInFiles(), false)
	dbtest.Equal(t, "remains", dbtest.Must(s.Erasure(t.Context(), dbtest.Own.ID, e.ID))(t).Sites[0].Remains, want)
}
