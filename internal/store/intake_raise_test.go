package store_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRaiseOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		duplicateReturnsFirstAlert,
		concurrentDuplicatesCreateOneAlert,
		batchOfAlertsIsRaised,
		concurrentBatchesCreateEachAlertOnce,
		failedRaiseStoresNothing,
	)
}

func duplicateReturnsFirstAlert(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	first, second := dbtest.AlertOf(t, "twice", dbtest.T0), dbtest.AlertOf(t, "twice", dbtest.After(time.Second))
	if _, created, err := s.RaiseAlert(t.Context(), first, []outboxdb.Outgoing{{MsgID: "first"}}); err != nil || !created {
		t.Fatalf("created is %v, error %v", created, err)
	}
	got, created, err := s.RaiseAlert(t.Context(), second, []outboxdb.Outgoing{{MsgID: "second"}})
	if err != nil || created {
		t.Fatalf("created is %v, error %v", created, err)
	}
	dbtest.Equal(t, "alert", []any{got.ID, got.Occurrences}, []any{first.ID, 2})
	dbtest.Equal(t, "outbox", dbtest.Messages(t, s), []string{"first"})
}

func concurrentDuplicatesCreateOneAlert(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 3)
	type answer struct {
		id      string
		created bool
	}
	for round := range 5 {
		answers := dbtest.AtOnce(t, 9, func(i int) (answer, error) {
			a := dbtest.AlertOf(t, fmt.Sprint("same ", round), dbtest.T0)
			got, created, err := stores[i%3].RaiseAlert(t.Context(), a, []outboxdb.Outgoing{{MsgID: a.ID, AlertID: a.ID}})
			if created != (got.ID == a.ID) {
				err = fmt.Errorf("created is %v, but the alert is %s and was %s", created, got.ID, a.ID)
			}
			return answer{got.ID, created}, err
		})
		made := 0
		for _, a := range answers {
			if a.id != answers[0].id {
				t.Errorf("one caller got the alert %s, another one %s", a.id, answers[0].id)
			}
			if a.created {
				made++
			}
		}
		dbtest.Equal(t, "callers that created it", made, 1)
		dbtest.Equal(t, "outbox", dbtest.Messages(t, stores[0]), []string{answers[0].id})
		dbtest.ClearOutbox(t, stores[0])
	}
}

func batchOfAlertsIsRaised(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	there, one, double, two := dbtest.AlertOf(t, "there", dbtest.T0), dbtest.AlertOf(t, "one", dbtest.T0),
		dbtest.AlertOf(t, "one", dbtest.After(time.Second)), dbtest.AlertOf(t, "two", dbtest.T0)
	dbtest.Raise(t, s, dbtest.Raising(there))
	firstEvent := outboxdb.StoredMessages(dbtest.Own.ID, there.CreatedAt, []federation.Alert{there})[0]
	again := dbtest.AlertOf(t, "there", dbtest.After(time.Minute))
	got := dbtest.Raise(t, s, dbtest.Raising(one), dbtest.Raising(again), dbtest.Raising(double), dbtest.Raising(two))
	secondEvent := outboxdb.StoredMessages(dbtest.Own.ID, one.CreatedAt, []federation.Alert{one, two})[0]
	outcomes := func(all []intake.StoredRecord) (is []string) {
		for _, r := range all {
			is = append(is, fmt.Sprint(r.Alert.ID, " ", r.Outcome, " ", r.Alert.Occurrences))
		}
		return is
	}
	dbtest.Equal(t, "raised", outcomes(got.Records),
		[]string{one.ID + " new 2", there.ID + " occurrence 2", one.ID + " occurrence 2", two.ID + " new 1"})
	one = got.Records[0].Alert
	dbtest.Equal(t, "messages", dbtest.Messages(t, s), []string{
		"there", firstEvent.MsgID, "one", "two", secondEvent.MsgID,
	})
	dbtest.Equal(t, "event", dbtest.Must(s.Outbox(t.Context(), 10))(t)[4].Payload, secondEvent.Payload)
	dbtest.Equal(t, "trace", dbtest.Must(s.Outbox(t.Context(), 3))(t)[2].Trace, "trace of one")
	more := dbtest.Raise(t, s, intake.NewRecord{Record: federation.Record{Alert: again}})
	dbtest.Equal(t, "a third record", outcomes(more.Records), []string{there.ID + " occurrence 3"})
	dbtest.Equal(t, "messages after it", len(dbtest.Messages(t, s)), 5)
	dbtest.Equal(t, "no alerts", len(dbtest.Raise(t, s).Records), 0)
	dbtest.Equal(t, "read by their ids", dbtest.Must(s.AlertsOf(t.Context(), []string{two.ID, "nowhere", one.ID}))(t),
		map[string]federation.Alert{one.ID: one, two.ID: two})

	var records []string
	for _, r := range dbtest.Must(s.Audit(t.Context(), 0, 10))(t) {
		records = append(records, fmt.Sprint(r.EntryID(), " ", r.Result, " ", r.Target))
	}
	record := func(a federation.Alert, created bool) string {
		if created {
			return fmt.Sprint(a.ID, " 201 ", dbtest.AuditEntry(a.ID).Target, "/", a.ID)
		}
		return fmt.Sprint(a.ID, " 200 ", dbtest.AuditEntry(a.ID).Target)
	}
	dbtest.Equal(t, "records, newest first", records,
		[]string{record(two, true), record(double, false), record(again, false), record(one, true), record(there, true)})
	dbtest.Equal(t, "the chain", dbtest.Must(s.VerifyAudit(t.Context(), nil))(t).Records, int64(5))
}

func concurrentBatchesCreateEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	const alerts = 100
	var created atomic.Int64
	dbtest.AtOnce(t, 4, func(i int) (int, error) {
		all := make([]intake.NewRecord, alerts)
		for j := range all { // half of the callers in reverse order
			n := j
			if i%2 == 1 {
				n = alerts - 1 - j
			}
			all[j] = dbtest.Raising(dbtest.AlertOf(t, fmt.Sprint(n), dbtest.T0))
		}
		raised, err := stores[i%2].RaiseAlerts(t.Context(), dbtest.Own.ID, dbtest.EveryGate, all)
		for _, r := range raised.Records {
			if r.Outcome == federation.Created {
				created.Add(1)
			}
		}
		return len(raised.Records), err
	})
	dbtest.Equal(t, "created", int(created.Load()), alerts)
	v := dbtest.Must(stores[0].VerifyAudit(t.Context(), nil))(t)
	if v.Broken != nil || v.Records != 4*alerts {
		t.Errorf("%d records, broken: %+v", v.Records, v.Broken)
	}
}

// An alert and the messages about it are stored in one transaction.
func failedRaiseStoresNothing(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
		"ALTER TABLE outbox RENAME COLUMN payload TO gone"); err != nil {
		t.Fatal(err)
	}
	a := dbtest.AlertOf(t, "all or nothing", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, []outboxdb.Outgoing{{MsgID: "m"}}); err == nil ||
		!strings.Contains(err.Error(), "storing the alert") {
		t.Fatalf("with a broken outbox the error is %v", err)
	}
	_, err := s.Alert(t.Context(), a.ID)
	dbtest.IsFault(t, err, fault.NotFound, a.ID)

	b := dbtest.Received(t, "1")
	if stored, err := s.ReceiveAlerts(t.Context(), []federation.Alert{b},
		ofEach(func(federation.Alert, intake.Arrival) outboxdb.Outgoing { return outboxdb.Outgoing{} })); err == nil ||
		stored != nil {
		t.Fatalf("with a broken outbox stored is %v, error %v", stored, err)
	}
	_, err = s.Alert(t.Context(), b.ID)
	dbtest.IsFault(t, err, fault.NotFound, b.ID)
}

// ofEach returns a function that returns one message per alert.
func ofEach(message func(federation.Alert, intake.Arrival) outboxdb.Outgoing) func([]intake.ReceivedAlert) []outboxdb.Outgoing {
	return func(arrived []intake.ReceivedAlert) (out []outboxdb.Outgoing) {
		for _, a := range arrived {
			out = append(out, message(a.Alert, a.Arrival))
		}
		return out
	}
}
