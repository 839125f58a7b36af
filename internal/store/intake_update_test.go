package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestUpdateOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		updateChangesAlertAndAddsMessages,
		concurrentUpdatesAddMessagesOnce,
	)
}

func updateChangesAlertAndAddsMessages(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "triage me", dbtest.T0)
	other := dbtest.AlertOf(t, "leave me", dbtest.T0)
	for _, a := range []federation.Alert{a, other} {
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	var changed []federation.Alert
	event := func(_, a federation.Alert) ([]outboxdb.Outgoing, error) {
		changed = append(changed, a)
		return []outboxdb.Outgoing{{MsgID: "updated-" + string(a.Status), AlertID: a.ID, Version: a.Version}}, nil
	}
	want := a
	want.Version, want.Status, want.UpdatedAt, want.Tracking.SharedAt = 600, federation.Investigating,
		dbtest.After(time.Minute), dbtest.After(time.Minute)
	want.Tracking.ChangedAt = map[string]time.Time{"status": dbtest.After(time.Minute)}
	dbtest.Equal(t, "the answer",
		dbtest.Must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Investigating},
			dbtest.After(time.Minute), event))(t), want)
	dbtest.Equal(t, "a change without effect",
		dbtest.Must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Investigating},
			dbtest.After(time.Hour), event))(t), want)
	dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), want)
	dbtest.Equal(t, "the other row", dbtest.Must(s.Alert(t.Context(), other.ID))(t), other)
	dbtest.Equal(t, "the alert passed for the message", changed, []federation.Alert{want})
	queued := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	if len(queued) != 1 || queued[0].MsgID != "updated-investigating" ||
		!queued[0].QueuedAt.Equal(dbtest.After(time.Minute)) {
		t.Errorf("the outbox has %+v", queued)
	}
}

func concurrentUpdatesAddMessagesOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	a := dbtest.AlertOf(t, "changed concurrently", dbtest.T0)
	if _, _, err := stores[0].RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	dbtest.AtOnce(t, 6, func(i int) (federation.Alert, error) {
		return stores[i%2].UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0,
			func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) {
				return []outboxdb.Outgoing{{MsgID: "resolved"}}, nil
			})
	})
	dbtest.Equal(t, "outbox", dbtest.Messages(t, stores[0]), []string{"resolved"})
}
