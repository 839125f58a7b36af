package store_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNotificationOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		notificationsAreGroupedIntoMessages,
		concurrentSendersGetSameMessage,
		lastRecordOfSourceIsFound,
	)
}

// notice returns a notification about an alert that arrived some seconds after t0.
func notice(about string, severity federation.Severity, seconds int) federation.Notification {
	return federation.Notification{Target: "chat", About: about, Kind: federation.NotifyAlert, Label: string(severity),
		Rank: severity.Rank(),
		At:   dbtest.After(time.Duration(seconds) * time.Second), Body: json.RawMessage(`{"about":"` + about + `"}`)}
}

func notificationsAreGroupedIntoMessages(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	add := func(all ...federation.Notification) {
		t.Helper()
		if err := s.AddNotifications(t.Context(), all); err != nil {
			t.Fatal(err)
		}
	}
	messages := 0
	next := func(seconds, most int) federation.NotificationMessage {
		t.Helper()
		messages++
		now := dbtest.After(time.Duration(seconds) * time.Second)
		m, _, err := s.NextNotifications(t.Context(), "chat", fmt.Sprint("message-", messages), now,
			notifydb.NotificationLimits{Before: now.Add(-5 * time.Second), Most: most, First: 2})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	finish := func(id string, done bool, wait time.Duration) {
		t.Helper()
		if err := s.FinishMessage(t.Context(), "chat", id, dbtest.After(time.Hour),
			func(n *federation.NotificationTarget) bool {
				n.NextAt, n.Sent = dbtest.After(wait), n.Sent+1
				return done
			}); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "message without notifications", next(0, 0).ID, "")
	add(notice("a", federation.Low, 0), notice("b", federation.High, 1), notice("a", federation.Low, 2))
	add(notice("c", federation.Low, 3), notice("b", federation.High, 3))
	dbtest.Equal(t, "message that waits for others", next(4, 0).ID, "")
	dbtest.Equal(t, "message that is full", next(4, 3).ID, "message-3")
	add(notice("d", federation.Critical, 4))
	m := next(5, 0)
	dbtest.Equal(t, "repeated message", m.ID, "message-3")
	dbtest.Equal(t, "notifications", m.Count, 3)
	dbtest.Equal(t, "groups", m.Groups, []federation.NotificationGroup{
		{Kind: "alert", Label: "high", Count: 1}, {Kind: "alert", Label: "low", Count: 2},
	})
	dbtest.Equal(t, "the first ones", []string{m.First[0].About, m.First[1].About}, []string{"b", "a"})
	dbtest.Equal(t, "time", m.At, dbtest.T0)

	finish("another", true, 0)
	finish(m.ID, false, 10*time.Second)
	dbtest.Equal(t, "message before the next attempt", next(9, 0).ID, "")
	dbtest.Equal(t, "message of the next attempt", next(10, 0).ID, m.ID)
	finish(m.ID, true, 0)
	add(notice("a", federation.Low, 11)) // the target has been notified of it
	m = next(20, 0)
	dbtest.Equal(t, "the following message", m.First, []federation.Notification{notice("d", federation.Critical, 4)})

	states := dbtest.Must(s.NotificationTargets(t.Context(), []string{"chat", "other"}))(t)
	dbtest.Equal(t, "sent and pending", []int{states[0].Sent, states[0].Pending, states[1].Pending}, []int{2, 1, 0})
	dbtest.Equal(t, "deleted too early", dbtest.Must(s.DeleteNotifications(t.Context(), dbtest.T0, 10))(t), 0)
	dbtest.Equal(t, "deleted after the delivery",
		dbtest.Must(s.DeleteNotifications(t.Context(), dbtest.After(2*time.Hour), 3))(t), 3)
	dbtest.Equal(t, "deleted without a delivery",
		dbtest.Must(s.DeleteNotifications(t.Context(), dbtest.After(2*time.Hour), 10))(t), 1)
}

func concurrentSendersGetSameMessage(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	other := f.Open(t)
	if err := s.AddNotifications(t.Context(), []federation.Notification{notice("a", federation.Low, 0)}); err != nil {
		t.Fatal(err)
	}
	ids := dbtest.AtOnce(t, 8, func(i int) (string, error) {
		m, _, err := []*store.Store{s, other}[i%2].NextNotifications(t.Context(), "chat", fmt.Sprint(i),
			dbtest.After(time.Minute), notifydb.NotificationLimits{Before: dbtest.After(time.Minute), First: 1})
		return m.ID, err
	})
	for _, id := range ids {
		if id == "" || id != ids[0] {
			t.Fatalf("the senders got the messages %q", ids)
		}
	}
}

func lastRecordOfSourceIsFound(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "without an alert", dbtest.Must(s.LastRecordOf(t.Context(), "edr"))(t), time.Time{})
	for minute, source := range []string{"edr", "edr", "wazuh"} {
		a := federation.NewAlert{Title: fmt.Sprint(minute), Severity: federation.Low, Source: source}.Alert(dbtest.NewID(t),
			dbtest.After(time.Duration(minute)*time.Minute))
		dbtest.Must(s.RaiseAlerts(t.Context(), "", federation.Gate{},
			[]intake.NewRecord{{Record: federation.Record{Alert: a}}}))(t)
	}
	dbtest.Equal(t, "last alert", dbtest.Must(s.LastRecordOf(t.Context(), "edr"))(t), dbtest.After(time.Minute))
	again := federation.NewAlert{Title: "0", Severity: federation.Low, Source: "edr"}.Alert(dbtest.NewID(t),
		dbtest.After(time.Hour))
	dbtest.Must(s.RaiseAlerts(t.Context(), "", federation.Gate{},
		[]intake.NewRecord{{Record: federation.Record{Alert: again}}}))(t)
	dbtest.Equal(t, "last record of the first alert", dbtest.Must(s.LastRecordOf(t.Context(), "edr"))(t),
		dbtest.After(time.Hour))
}
