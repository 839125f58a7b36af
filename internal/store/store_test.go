package store_test

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
)

func TestStoreOnEveryDatabase(t *testing.T) {
	dbtest.RunUnmigrated(t,
		dataSurvivesRestart,
	)
}

func dataSurvivesRestart(t *testing.T, f dbtest.Fixture) {
	first := dbtest.Must(store.Open(t.Context(), f.DSN))(t)
	dbtest.Must(first.Migrate(t.Context()))(t)
	a := dbtest.AlertOf(t, "stored", dbtest.T0)
	out := []outboxdb.Outgoing{{Subject: "s", MsgID: "m", Priority: 3, AlertID: a.ID, Payload: []byte{0, 1, 255}}}
	if _, _, err := first.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatal(err)
	}
	dbtest.Must(first.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}

	s := f.Open(t)
	if err := s.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "alert", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
	dbtest.Equal(t, "outbox", dbtest.Must(s.Outbox(t.Context(), 10))(t), []outboxdb.Queued{
		{ID: 1, Outgoing: out[0], QueuedAt: dbtest.T0},
	})
	if sites, err := s.Sites(t.Context(), dbtest.Own.ID); err != nil || len(sites) != 1 ||
		sites[0].Name != dbtest.Own.Name {
		t.Errorf("sites are %v, %v", sites, err)
	}
}
