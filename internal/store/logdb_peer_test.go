package store_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeerOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		readersLackEntriesThatWereNotSent,
	)
}

func readersLackEntriesThatWereNotSent(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Must(s.RecordLogPositions(t.Context(), map[federation.SiteID]int64{"site-b": 0}))(t)
	id := dbtest.OpenCase(t, s, dbtest.OpenedAs("Beacon", federation.High), dbtest.Invited("site-b"))
	unread := func() []string {
		t.Helper()
		readers := dbtest.Must(s.LogReaders(t.Context(), dbtest.Own.ID, id))(t)
		if len(readers) != 1 || readers[0].Site != "site-b" {
			t.Fatalf("the readers are %+v", readers)
		}
		return readers[0].Unread
	}
	if got := unread(); len(got) != 2 {
		t.Errorf("before the first request, the peer lacks %v", got)
	}
	dbtest.Must(s.EntriesFor(t.Context(), dbtest.Own.ID, "site-b", logsync.EntriesRequest{}, dbtest.EveryGate, dbtest.T0,
		100_000, func(*federation.Entry) {}))(t)
	if got := unread(); len(got) != 0 {
		t.Errorf("after it, the peer lacks %v", got)
	}
	note := dbtest.NewID(t)
	dbtest.Must(dbtest.WriteCase(t.Context(), s, dbtest.Own.ID, id, note, dbtest.NoteOnCase("later")))(t)
	dbtest.Equal(t, "after a new note, the peer lacks", unread(), []string{note})
	if others := dbtest.Must(s.LogReaders(t.Context(), dbtest.Own.ID, ""))(t); len(others) != 1 ||
		len(others[0].Unread) != 0 {
		t.Errorf("without a case, the readers are %+v", others)
	}
}
