package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOutboxOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		outboxIsSortedByPriority,
		publishedMessagesAreDeletedFromOutbox,
		sequencesOfPublishedAlertsAreStored,
		sharingIsRecordedInOneTransaction,
		outboxIDsAreNeverReused,
		newMessageWithIDOfLostOneStaysInOutbox,
		forwardedMessageKeepsProof,
		oldForwardRecordsAreDeleted,
	)
}

func outboxIsSortedByPriority(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	n, oldest, err := s.OutboxDepth(t.Context())
	if n != 0 || oldest != nil || err != nil {
		t.Errorf("an empty outbox has %d messages, oldest %v, error %v", n, oldest, err)
	}
	for i, priorities := range [][]int{{1, 5}, {5, 3, 0}} {
		var out []outboxdb.Outgoing
		for j, p := range priorities {
			out = append(out, outboxdb.Outgoing{
				Subject: "s.ü", MsgID: fmt.Sprintf("%d-%d", i, j), Priority: p, Payload: []byte(dbtest.Awkward),
			})
		}
		if _, _, err := s.RaiseAlert(t.Context(),
			dbtest.AlertOf(t, fmt.Sprint(i), dbtest.After(time.Duration(1-i)*time.Second)), out); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "order", dbtest.Messages(t, s), []string{"0-1", "1-0", "1-1", "0-0", "1-2"})
	some := dbtest.Must(s.Outbox(t.Context(), 2))(t)
	if len(some) != 2 || string(some[0].Payload) != dbtest.Awkward || some[0].Subject != "s.ü" {
		t.Errorf("the first two messages are %+v", some)
	}
	n, oldest, err = s.OutboxDepth(t.Context())
	if n != 5 || oldest == nil || !oldest.Equal(dbtest.T0) || err != nil {
		t.Errorf("the outbox has %d messages, oldest %v, error %v", n, oldest, err)
	}
}

func publishedMessagesAreDeletedFromOutbox(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, "a", dbtest.T0),
		[]outboxdb.Outgoing{{MsgID: "1"}, {MsgID: "2"}, {MsgID: "3"}}); err != nil {
		t.Fatal(err)
	}
	queued := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	for _, done := range [][]outboxdb.Confirmed{
		nil, {{Queued: queued[0]}, {Queued: queued[2]}}, {{Queued: queued[0]}, {Queued: outboxdb.Queued{ID: 4711}}},
	} {
		if _, err := s.Published(t.Context(), dbtest.T0, done); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "remaining messages", dbtest.Messages(t, s), []string{"2"})
}

func sequencesOfPublishedAlertsAreStored(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	out := []outboxdb.Outgoing{
		{MsgID: "event"}, {MsgID: "1", AlertID: "a-1", Version: 1}, {MsgID: "2", AlertID: "a-2", Version: 1},
		{MsgID: "1/2", AlertID: "a-1", Version: 2}, {MsgID: "2/b", AlertID: "a-2", Version: 1, Peer: "site-b"},
	}
	if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, "a", dbtest.T0), out); err != nil {
		t.Fatal(err)
	}
	sharing := func(alert string, peer federation.SiteID) outboxdb.Sharing {
		return dbtest.Must(s.Sharing(t.Context(), alert, peer))(t)
	}
	dbtest.Equal(t, "in the outbox", sharing("a-1", "site-b"), outboxdb.Sharing{Waiting: true})
	queued := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	publish := func(at time.Time, done ...outboxdb.Confirmed) {
		t.Helper()
		if _, err := s.Published(t.Context(), at, done); err != nil {
			t.Fatal(err)
		}
	}
	publish(dbtest.T0, outboxdb.Confirmed{Queued: queued[0], Sequence: 9},
		outboxdb.Confirmed{Queued: queued[1], Sequence: 1 << 40})
	dbtest.Equal(t, "the first version", sharing("a-1", "site-b"), outboxdb.Sharing{
		Waiting: true, Version: 1, Sequence: 1 << 40, PublishedAt: dbtest.T0,
	})
	publish(dbtest.T0, outboxdb.Confirmed{Queued: queued[3], Sequence: 1<<40 + 1},
		outboxdb.Confirmed{Queued: queued[1], Sequence: 1 << 40})
	// after the clock was corrected
	publish(dbtest.After(-time.Second), outboxdb.Confirmed{Queued: queued[1], Sequence: 1<<40 + 2},
		outboxdb.Confirmed{Queued: queued[3], Sequence: 1<<40 + 3})
	dbtest.Equal(t, "the second version", sharing("a-1", "site-b"), outboxdb.Sharing{
		Version: 2, Sequence: 1<<40 + 3, PublishedAt: dbtest.After(-time.Second),
	})
	publish(dbtest.After(time.Second), outboxdb.Confirmed{Queued: queued[3], Sequence: 7}) // into a recreated stream
	dbtest.Equal(t, "the second version, sent again", sharing("a-1", "site-b"), outboxdb.Sharing{
		Version: 2, Sequence: 7, PublishedAt: dbtest.After(time.Second),
	})
	publish(dbtest.T0, outboxdb.Confirmed{Queued: queued[4], Sequence: 11})
	dbtest.Equal(t, "in the outbox for all peers", sharing("a-2", "site-c"), outboxdb.Sharing{Waiting: true})
	dbtest.Equal(t, "a copy for site-b and one in the outbox for all", sharing("a-2", "site-b"), outboxdb.Sharing{
		Waiting: true, Version: 1, Sequence: 11, PublishedAt: dbtest.T0, Peer: "site-b",
	})
	dbtest.Equal(t, "only the copy for site-b", dbtest.Must(s.OwnSharing(t.Context(), "a-2", "site-b"))(t), outboxdb.Sharing{
		Version: 1, Sequence: 11, PublishedAt: dbtest.T0, Peer: "site-b",
	})
	publish(dbtest.After(-time.Second), outboxdb.Confirmed{Queued: queued[2], Sequence: 1 << 41})
	dbtest.Equal(t, "the later publication counts", sharing("a-2", "site-b"), outboxdb.Sharing{
		Version: 1, Sequence: 11, PublishedAt: dbtest.T0, Peer: "site-b",
	})
	dbtest.Equal(t, "the version for all peers", sharing("a-2", "site-c"), outboxdb.Sharing{
		Version: 1, Sequence: 1 << 41, PublishedAt: dbtest.After(-time.Second),
	})
	dbtest.Equal(t, "several alerts", dbtest.Must(s.Sharings(t.Context(), []string{"a-1", "a-2", "a-3"}, "", "site-b"))(t),
		map[string]outboxdb.Sharing{"a-1": sharing("a-1", "site-b"), "a-2": sharing("a-2", "site-b")})
	dbtest.Equal(t, "never shared", sharing("a-3", "site-b"), outboxdb.Sharing{})
	dbtest.Equal(t, "an empty alert ID", sharing("", "site-b"), outboxdb.Sharing{})
}

func TestSharingReportsWhetherStreamStillHoldsAlert(t *testing.T) {
	s := outboxdb.Sharing{Sequence: 5, PublishedAt: dbtest.T0}
	for name, c := range map[string]struct {
		made        time.Time
		first, last uint64
		in          bool
	}{
		"in the stream":    {dbtest.After(-time.Hour), 1, 9, true},
		"the only message": {dbtest.T0, 5, 5, true},
		"expired":          {dbtest.After(-time.Hour), 6, 9, false},
		"after the end":    {dbtest.After(-time.Hour), 1, 4, false},
		"recreated stream": {dbtest.After(time.Microsecond), 1, 9, false},
	} {
		if got := s.In(c.made, c.first, c.last); got != c.in {
			t.Errorf("%s: %t", name, got)
		}
	}
	if (outboxdb.Sharing{PublishedAt: dbtest.T0}).In(dbtest.T0, 0, 9) {
		t.Error("an alert that was never published is in the stream")
	}
}

// An alert leaves the outbox in the transaction that records its sequence.
func sharingIsRecordedInOneTransaction(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, "a", dbtest.T0),
		[]outboxdb.Outgoing{{MsgID: "1", AlertID: "a-1"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "DROP TABLE published_alerts"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Published(t.Context(), dbtest.T0,
		[]outboxdb.Confirmed{{Queued: outboxdb.Queued{ID: 1, Outgoing: outboxdb.Outgoing{AlertID: "a-1"}}, Sequence: 1}}); err == nil {
		t.Error("no error although the sequence could not be stored")
	}
	dbtest.Equal(t, "remaining messages", dbtest.Messages(t, s), []string{"1"})
}

// A replica that confirms a message late must not delete a newer one.
func outboxIDsAreNeverReused(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	seen := map[int64]bool{}
	for i := range 3 {
		if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, fmt.Sprint(i), dbtest.T0),
			[]outboxdb.Outgoing{{MsgID: "m"}}); err != nil {
			t.Fatal(err)
		}
		id := dbtest.Must(s.Outbox(t.Context(), 1))(t)[0].ID
		if seen[id] {
			t.Errorf("the ID %d was used twice", id)
		}
		seen[id] = true
		dbtest.ClearOutbox(t, s)
	}
}

// A relay reads a message from one server, and deletes it at a replica that has given its ID to another message.
func newMessageWithIDOfLostOneStaysInOutbox(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, id := range []string{"replicated", "new"} {
		at := dbtest.After(time.Duration(i) * time.Minute)
		if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, id, at), []outboxdb.Outgoing{{MsgID: id}}); err != nil {
			t.Fatal(err)
		}
	}
	queued := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	lost := outboxdb.Confirmed{Queued: outboxdb.Queued{
		ID: queued[1].ID, Outgoing: outboxdb.Outgoing{MsgID: "lost"}, QueuedAt: dbtest.After(time.Second),
	}}
	gone := dbtest.Must(s.Published(t.Context(), dbtest.T0, []outboxdb.Confirmed{{Queued: queued[0]}, lost}))(t)
	dbtest.Equal(t, "messages that were gone", gone, []outboxdb.Confirmed{lost})
	dbtest.Equal(t, "remaining messages", dbtest.Messages(t, s), []string{"new"})

	dbtest.Must(s.Published(t.Context(), dbtest.T0, []outboxdb.Confirmed{{Queued: outboxdb.Queued{ID: queued[1].ID}}}))(t)
	dbtest.Equal(t, "after a call with the ID alone", dbtest.Messages(t, s), []string(nil))
}

// forwardedMessage returns the message that forwards a version of an alert of site-b.
func forwardedMessage(version int, withdraws bool) outboxdb.Outgoing {
	return outboxdb.Outgoing{
		Subject: "s", MsgID: fmt.Sprint("passed ", version), AlertID: federation.ForwardedAlertID("site-b", "1"),
		Version: version, Withdraws: withdraws, Payload: []byte("as it was signed"), Proof: &federation.Proof{
			Site: "site-b", Subject: "signed under", Headers: map[string]string{
				"Aurora-Key": "U", "Aurora-Signature": "x\u0000y",
			},
		},
	}
}

func forwardedMessageKeepsProof(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.Received(t, "1")
	forward := func(out outboxdb.Outgoing) func([]intake.ReceivedAlert) []outboxdb.Outgoing {
		return func([]intake.ReceivedAlert) []outboxdb.Outgoing { return []outboxdb.Outgoing{out} }
	}
	want := forwardedMessage(1, false)
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, forward(want)))(t)
	queued := dbtest.Must(s.Outbox(t.Context(), 10))(t)
	if len(queued) != 1 {
		t.Fatalf("%d messages are in the outbox", len(queued))
	}
	dbtest.Equal(t, "the message", queued[0].Outgoing, want)

	// If the origin retracts an alert, its earlier versions leave the outbox, even if this site rejects the new
	// version.
	refused := deliverydb.RejectedAlert{OriginSite: "site-b", OriginID: "1", Version: 2, RaisedAt: dbtest.T0, At: dbtest.T0}
	dbtest.Must(s.ReceiveAlerts(t.Context(), nil, forward(forwardedMessage(2, true)), refused))(t)
	queued = dbtest.Must(s.Outbox(t.Context(), 10))(t)
	if len(queued) != 1 || queued[0].Version != 2 {
		t.Fatalf("the outbox contains %+v", queued)
	}
	dbtest.Equal(t, "the alert by its ID at the origin", dbtest.Must(s.AlertByOrigin(t.Context(), "site-b", "1"))(t).Title,
		a.Title)
	if _, err := s.AlertByOrigin(t.Context(), "site-c", "1"); !fault.Is(err, fault.NotFound) {
		t.Errorf("an alert of another origin: %v", err)
	}
}

func oldForwardRecordsAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, at := range []time.Time{dbtest.T0, dbtest.After(time.Hour)} {
		own := outboxdb.Outgoing{AlertID: fmt.Sprint("own-", i), Version: 1}
		dbtest.Must(s.Published(t.Context(), at, []outboxdb.Confirmed{
			{Queued: outboxdb.Queued{Outgoing: forwardedMessage(i+1, false)}, Sequence: 1},
			{Queued: outboxdb.Queued{Outgoing: own}, Sequence: 2}, {Queued: outboxdb.Queued{Outgoing: forwardedMessage(9, true)}},
		}))(t)
	}
	places := func(alert string) int { return len(dbtest.Must(s.Places(t.Context(), alert, 100))(t)) }
	passed := federation.ForwardedAlertID("site-b", "1")
	if n := places(passed); n != 2 {
		t.Errorf("%d positions are stored", n)
	}
	dbtest.Equal(t, "with a limit", dbtest.Must(s.DeleteForwardRecords(t.Context(), dbtest.After(2*time.Hour), 1))(t), 1)
	dbtest.Equal(t, "by time", dbtest.Must(s.DeleteForwardRecords(t.Context(), dbtest.After(time.Minute), 10))(t), 0)
	dbtest.Equal(t, "left", []int{places(passed), places("own-0"), places("own-1")}, []int{1, 1, 1})
}
