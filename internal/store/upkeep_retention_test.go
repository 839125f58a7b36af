package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRetentionOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		oldClosedAlertsAreDeleted,
		alertsInReconciledPeriodAreNotDeleted,
		concurrentDeletionsDeleteEachAlertOnce,
		alertsOfCasesAndWithNewNotesAreKept,
		untouchedAlertsClosedAtOriginAreDeleted,
	)
}

// put stores a local alert that was raised at the given time and has had the given status since then.
func put(t *testing.T, s *store.Store, title string, at time.Time, status federation.AlertStatus,
	out ...outboxdb.Outgoing) federation.Alert {
	t.Helper()
	a := dbtest.AlertOf(t, title, at)
	a.Status = status
	for i := range out {
		out[i].AlertID, out[i].Version = a.ID, a.Version
	}
	if _, _, err := s.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatal(err)
	}
	return a
}

func writeNote(t *testing.T, s *store.Store, alertID string, at time.Time) federation.Entry {
	t.Helper()
	return dbtest.Must(s.AppendEntry(t.Context(), dbtest.Own.ID, alertID, at,
		func([]federation.Entry) (logdb.NewEntry, error) { return dbtest.NoteOnCase("secret"), nil }))(t)
}

func alertsOfCasesAndWithNewNotesAreKept(t *testing.T, f dbtest.Fixture) {
	s, cut := f.Migrated(t), dbtest.After(10*dbtest.Day)
	local, ofPeer := put(t, s, "in a case", dbtest.T0, federation.Resolved), dbtest.Received(t, "1")
	ofPeer.Status = federation.Resolved
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{ofPeer}, nil))(t)
	entries := []logdb.NewEntry{dbtest.OpenedAs("Case", federation.High)}
	for _, a := range []federation.Alert{local, ofPeer} {
		entries = append(entries,
			logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(dbtest.Own.ID, a))(t)})
	}
	id := dbtest.OpenCase(t, s, entries...)
	writeNote(t, s, put(t, s, "old note", dbtest.T0, federation.Resolved).ID, dbtest.T0)
	writeNote(t, s, put(t, s, "new note", dbtest.T0, federation.Resolved).ID, cut)
	dbtest.Equal(t, "deleted while the case is open", dbtest.Must(s.DeleteClosedAlerts(t.Context(), cut, cut, 10))(t), 1)

	dbtest.Must(dbtest.WriteCase(t.Context(), s, dbtest.Own.ID, id, "", dbtest.ClosedCase(true)))(t)
	dbtest.Must(s.DeleteClosedCases(t.Context(), cut, 10))(t)
	dbtest.Equal(t, "deleted after the case", dbtest.Must(s.DeleteClosedAlerts(t.Context(), cut, cut, 10))(t), 2)
}

func untouchedAlertsClosedAtOriginAreDeleted(t *testing.T, f dbtest.Fixture) {
	s, cut := f.Migrated(t), dbtest.After(10*dbtest.Day)
	untouched, open := dbtest.Received(t, "1"), dbtest.Received(t, "2")
	triaged, noted := dbtest.Received(t, "3"), dbtest.Received(t, "4")
	untouched.Origin.Status, triaged.Origin.Status = federation.Resolved, federation.Resolved
	noted.Origin.Status, triaged.Status = federation.Resolved, federation.Triaged
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{untouched, open, triaged, noted}, nil))(t)
	writeNote(t, s, noted.ID, dbtest.T0)
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteAlertsClosedAtOrigin(t.Context(), cut, cut, 10))(t), 1)
	_, err := s.Alert(t.Context(), untouched.ID)
	dbtest.IsFault(t, err, fault.NotFound, untouched.ID)
}

func oldClosedAlertsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	old, cut := dbtest.T0, dbtest.After(10*dbtest.Day)
	resolved := put(t, s, "resolved", old, federation.Resolved, outboxdb.Outgoing{MsgID: "m"})
	put(t, s, "false positive", old.Add(time.Second), federation.FalsePositive)
	put(t, s, "open", old, federation.Investigating)
	put(t, s, "closed lately", cut, federation.Resolved)
	put(t, s, "waits", old, federation.Resolved, outboxdb.Outgoing{MsgID: "w"})
	gone := dbtest.Received(t, "1")
	gone.Retraction = &federation.Retraction{At: dbtest.T0, Reason: "a test"}
	gone.Title = "retracted"
	here := dbtest.Received(t, "1")
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{here}, nil))(t)
	gone.Version = 2
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{gone}, nil))(t)
	first := dbtest.Must(s.Outbox(t.Context(), 1))(t)
	if _, err := s.Published(t.Context(), dbtest.T0, []outboxdb.Confirmed{{Queued: first[0], Sequence: 7}}); err != nil {
		t.Fatal(err)
	}

	deleteClosed := func(limit int) int {
		t.Helper()
		return dbtest.Must(s.DeleteClosedAlerts(t.Context(), cut, cut, limit))(t)
	}
	if n := deleteClosed(1); n != 1 {
		t.Errorf("with a limit of 1, %d were deleted", n)
	}
	if n := deleteClosed(100); n != 2 {
		t.Errorf("without the limit, %d were deleted", n)
	}
	if n := deleteClosed(100); n != 0 {
		t.Errorf("the last time, %d were deleted", n)
	}
	dbtest.Equal(t, "remaining alerts", dbtest.Titles(t, s), []string{"closed lately", "open", "waits"})
	if places := dbtest.Must(s.Places(t.Context(), resolved.ID, 9))(t); len(places) != 0 {
		t.Errorf("the records of a deleted alert remain: %v", places)
	}
	again := dbtest.AlertOf(t, "resolved", dbtest.After(11*dbtest.Day))
	if _, created, err := s.RaiseAlert(t.Context(), again, nil); err != nil || !created {
		t.Errorf("raised again after its deletion: created %t, %v", created, err)
	}
}

func alertsInReconciledPeriodAreNotDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	put(t, s, "mine", dbtest.After(2*dbtest.Day), federation.Resolved)
	put(t, s, "mine, older", dbtest.T0, federation.Resolved)
	theirs, older := dbtest.Received(t, "1"), dbtest.Received(t, "2")
	// it arrived before it was raised, because the clocks differ
	theirs.Origin.RaisedAt, theirs.Status, theirs.Title = dbtest.After(2*dbtest.Day), federation.Resolved, "theirs"
	older.Status, older.Title = federation.Resolved, "theirs, older"
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs, older}, nil))(t)
	if n := dbtest.Must(s.DeleteClosedAlerts(t.Context(), dbtest.After(30*dbtest.Day),
		dbtest.After(dbtest.Day), 100))(t); n != 2 {
		t.Errorf("%d were deleted", n)
	}
	dbtest.Equal(t, "remaining alerts", dbtest.Titles(t, s), []string{"mine", "theirs"})
}

func concurrentDeletionsDeleteEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 3)
	for i := range 30 {
		put(t, stores[0], fmt.Sprint(i), dbtest.After(time.Duration(i)*time.Second), federation.Resolved)
	}
	total := 0
	for _, n := range dbtest.AtOnce(t, len(stores), func(i int) (int, error) {
		return stores[i].DeleteClosedAlerts(t.Context(), dbtest.After(dbtest.Day), dbtest.After(dbtest.Day), 15)
	}) {
		total += n
	}
	left := dbtest.Must(stores[0].ListAlerts(t.Context(), federation.AlertFilter{}))(t).Total
	if total+left != 30 || total < 15 {
		t.Errorf("all replicas together deleted %d, and %d remain", total, left)
	}
}
