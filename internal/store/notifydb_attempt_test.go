package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAttemptsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, heldMessagesTakeTurnsWithNewOnes, leasedMessageGoesToOneSender, mixedMessageGoesToAllRecipients)
}

func heldMessagesTakeTurnsWithNewOnes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	type outcome = notifydb.NotificationOutcome
	hour := dbtest.After(time.Hour)
	for i, step := range []struct {
		minute  int
		add     string // one notification per letter
		want    string // ID, notifications, rejections, recipients, and whether others are rejected
		outcome outcome
	}{
		{1, "abcd", "0 abcd 0 [] false", outcome{Split: true}},
		{1, "e", "0a ab 0 [] false", outcome{Split: true}},
		{1, "", "2 e 0 [] false", outcome{HoldUntil: hour, AcceptedBy: []string{"ada", "bo"}}},
		{1, "", "0aa a 0 [] true", outcome{HoldUntil: dbtest.After(2 * time.Minute)}},
		{1, "", "0ab b 0 [] true", outcome{HoldUntil: hour}},
		{1, "", "0b cd 0 [] true", outcome{}},
		{1, "f", "0b cd 0 [] true", outcome{Done: true}},
		{1, "", "7 f 0 [] true", outcome{Done: true}},
		{1, "", "  0 [] false", outcome{}},
		{2, "g", "0aa a 1 [] true", outcome{Done: true, Regroup: true}},
		{2, "", "10 bg 0 [] true", outcome{Done: true}},
		{60, "", "2 e 1 [ada bo] false", outcome{Done: true}},
		{60, "", "  0 [] false", outcome{}},
	} {
		for _, about := range step.add {
			if err := s.AddNotifications(t.Context(),
				[]federation.Notification{notice(string(about), federation.Low, 0)}); err != nil {
				t.Fatal(err)
			}
		}
		now := dbtest.After(time.Duration(step.minute) * time.Minute)
		m, _, err := s.NextNotifications(t.Context(), "chat", fmt.Sprint(i), now,
			notifydb.NotificationLimits{Before: now, First: 10})
		if err != nil {
			t.Fatal(err)
		}
		content := ""
		for _, n := range m.First {
			content += n.About
		}
		got := fmt.Sprintf("%s %s %d %v %t", m.ID, content, m.Rejections, m.AcceptedBy, m.OthersRejected)
		if got != step.want {
			t.Fatalf("step %d: got %q, want %q", i, got, step.want)
		}
		if err := s.FinishAttempt(t.Context(), "chat", m.ID, now,
			func(*federation.NotificationTarget) outcome { return step.outcome }); err != nil {
			t.Fatal(err)
		}
	}
}

func leasedMessageGoesToOneSender(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if err := s.AddNotifications(t.Context(), []federation.Notification{notice("a", federation.Low, 0)}); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"0", "", "0", ""} {
		now := dbtest.After(time.Duration(i) * 30 * time.Second)
		m, _, err := s.NextNotifications(t.Context(), "chat", fmt.Sprint(i), now,
			notifydb.NotificationLimits{Before: now, First: 1, Lease: time.Minute})
		if err != nil || m.ID != want {
			t.Errorf("at %s: got the message %q, %v, want %q", now, m.ID, err, want)
		}
	}
}

// A replica of version 0.2.0 does not know that a recipient has some of the notifications in its message.
func mixedMessageGoesToAllRecipients(t *testing.T, f dbtest.Fixture) {
	s, now := f.Migrated(t), dbtest.After(time.Minute)
	if err := s.AddNotifications(t.Context(),
		[]federation.Notification{notice("held", federation.Low, 0), notice("new", federation.High, 0)}); err != nil {
		t.Fatal(err)
	}
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
		"UPDATE notifications SET accepted_by = 'ada' WHERE about = 'held'"); err != nil {
		t.Fatal(err)
	}
	m, _, err := s.NextNotifications(t.Context(), "chat", "1", now, notifydb.NotificationLimits{Before: now, First: 10})
	if err != nil || m.Count != 2 || len(m.AcceptedBy) != 0 {
		t.Errorf("got %+v, %v", m, err)
	}
}
