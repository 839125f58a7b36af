package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
)

func TestHistoryOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		oldHistoryIsDeleted,
	)
}

func oldHistoryIsDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	// a link and a site
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour), dbtest.Ages))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.After(90*dbtest.Day)), dbtest.After(90*dbtest.Day))
	if n := dbtest.Must(s.DeleteHistory(t.Context(), dbtest.After(dbtest.Day), 1))(t); n != 1 {
		t.Errorf("with a limit of 1, %d were deleted", n)
	}
	if n := dbtest.Must(s.DeleteHistory(t.Context(), dbtest.After(dbtest.Day), 100))(t); n != 1 {
		t.Errorf("without the limit, %d were deleted", n)
	}
	_, _, ts, err := s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, dbtest.T0, 10)
	if err != nil || len(ts) != 1 || !ts[0].At.Equal(dbtest.After(90*dbtest.Day)) {
		t.Errorf("the history is %+v: %v", ts, err)
	}
}
