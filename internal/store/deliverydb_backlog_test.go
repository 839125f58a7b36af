package store_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestBacklogOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		backlogDropsAddUp,
		deliveryWatchesRoundTrip,
		stalledDeliveryChangesLinkStatus,
	)
}

// queuedEvents returns the events in the outbox.
func queuedEvents(t *testing.T, s *store.Store) []federation.Event {
	t.Helper()
	var events []federation.Event
	for _, q := range dbtest.Must(s.Outbox(t.Context(), 1000))(t) {
		var e federation.Event
		if err := json.Unmarshal(q.Payload, &e); err != nil {
			t.Fatal(err)
		}
		events = append(events, e)
	}
	return events
}

func backlogDropsAddUp(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	dropped, last, err := stores[0].BacklogDrops(t.Context())
	if err != nil || len(dropped) != 0 || last != nil {
		t.Errorf("before the first drop: %v, %v, %v", dropped, last, err)
	}
	for i, d := range []struct {
		severity federation.Severity
		n        int
	}{{federation.Info, 4}, {federation.Info, 3}, {federation.Low, 5}} {
		if err := stores[i%2].RecordDrop(t.Context(), dbtest.Own.ID, d.severity, d.n,
			dbtest.After(time.Duration(i)*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	dropped, last, err = stores[1].BacklogDrops(t.Context())
	if err != nil || last == nil || !last.Equal(dbtest.After(2*time.Second)) {
		t.Fatalf("the last drop was at %v, %v", last, err)
	}
	dbtest.Equal(t, "dropped", dropped, map[federation.Severity]int{federation.Info: 7, federation.Low: 5})
	var drops []federation.BacklogDrop
	for _, e := range queuedEvents(t, stores[0]) {
		if e.Kind != federation.BacklogDropped {
			t.Fatalf("unexpected event %s", e.Kind)
		}
		drops = append(drops, *e.Dropped)
	}
	dbtest.Equal(t, "events", drops, []federation.BacklogDrop{
		{Severity: federation.Info, Dropped: 4, Total: 4}, {Severity: federation.Info, Dropped: 3, Total: 7},
		{Severity: federation.Low, Dropped: 5, Total: 5},
	})
}

func watchOf(consumer string, stalledAt *time.Time) federation.DeliveryWatch {
	return federation.DeliveryWatch{
		Progress: federation.Progress{
			Peer: "site-b", Consumer: consumer, AckFloor: 7, Deliveries: 9, Waiting: 3, UnderWay: 2,
		},
		Moves: 1, MovedAt: dbtest.T0, StalledAt: stalledAt,
	}
}

func deliveryWatchesRoundTrip(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	save := func(ws ...federation.DeliveryWatch) map[string]federation.DeliveryWatch {
		t.Helper()
		dbtest.Must(stores[0].SaveDeliveryWatches(t.Context(), dbtest.Own.ID,
			dbtest.Must(stores[0].DeliveryWatches(t.Context()))(t), ws, dbtest.T0, dbtest.Ages))(t)
		return dbtest.Must(stores[1].DeliveryWatches(t.Context()))(t)
	}
	first, second := watchOf("site-b", nil), watchOf("site-b_critical", new(dbtest.After(time.Minute)))
	dbtest.Equal(t, "two consumers", save(first, second),
		map[string]federation.DeliveryWatch{"site-b": first, "site-b_critical": second})
	idle := watchOf("site-c", nil)
	idle.Moves, idle.Waiting, idle.UnderWay = 0, 0, 0
	later := idle.Next(idle.Progress, dbtest.After(time.Hour), time.Minute, true)
	save(first, second, idle)
	moved := first.Next(federation.Progress{Peer: "site-b", Consumer: "site-b", AckFloor: 8, Deliveries: 9, Waiting: 3,
		UnderWay: 1}, dbtest.After(time.Hour), time.Minute, true)
	dbtest.Equal(t, "one with progress, and one without alerts", save(moved, second, later),
		map[string]federation.DeliveryWatch{"site-b": moved, "site-b_critical": second, "site-c": idle})
	dbtest.Equal(t, "one remaining consumer", save(second), map[string]federation.DeliveryWatch{"site-b_critical": second})
	dbtest.ClearOutbox(t, stores[0])

	repaired := second.Repaired(federation.Progress{Peer: "site-b", Consumer: "site-b_critical", AckFloor: 7, Waiting: 5},
		dbtest.After(2*time.Minute))
	if err := stores[0].RecordDeliveryRepair(t.Context(), dbtest.Own.ID, repaired,
		dbtest.After(2*time.Minute)); err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "repaired", dbtest.Must(stores[1].DeliveryWatches(t.Context()))(t),
		map[string]federation.DeliveryWatch{"site-b_critical": repaired})
	events := queuedEvents(t, stores[0])
	if len(events) != 1 || events[0].Kind != federation.DeliveryRepaired {
		t.Fatalf("the events are %+v", events)
	}
	dbtest.Equal(t, "event", *events[0].Delivery, repaired)
	dbtest.Equal(t, "no consumer", save(), map[string]federation.DeliveryWatch{})
}

func stalledDeliveryChangesLinkStatus(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-c", dbtest.T0), dbtest.T0)
	at := dbtest.T0
	save := func(want federation.LinkStatus, cause federation.Cause, changes int, ws ...federation.DeliveryWatch) {
		t.Helper()
		at = at.Add(time.Second)
		dbtest.Echoed(t, s, federation.Answered, at)
		if got := dbtest.Must(s.SaveDeliveryWatches(t.Context(), dbtest.Own.ID,
			dbtest.Must(s.DeliveryWatches(t.Context()))(t), ws, at, dbtest.Ages))(t); len(got) != changes {
			t.Errorf("the changes are %+v, want %d", got, changes)
		}
		for _, l := range dbtest.Must(s.Links(t.Context()))(t) {
			if l.ID != dbtest.LinkAB {
				dbtest.Equal(t, "the other link", l.Status, federation.Healthy)
				continue
			}
			if l.Status != want || l.Cause != cause {
				t.Errorf("the link is %s (%s), want %s (%s)", l.Status, l.Cause, want, cause)
			}
		}
	}
	moving, stalled := watchOf("site-b", nil), watchOf("site-b_critical", new(dbtest.T0))
	save(federation.Healthy, "", 0, moving)
	save(federation.LinkDegraded, federation.DeliveryStalled, 1, moving, stalled)
	save(federation.LinkDegraded, federation.DeliveryStalled, 0, moving, stalled)
	if got := dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", at),
		at.Add(time.Millisecond)); len(got.Transitions) != 0 {
		t.Errorf("a heartbeat has changed the status of the link: %+v", got.Transitions)
	}
	save(federation.Healthy, "", 1, moving)
	save(federation.LinkDegraded, federation.DeliveryStalled, 1, stalled)
	save(federation.Healthy, "", 1) // the consumer is gone
	_, _, ts, err := s.LinkHistory(t.Context(), dbtest.Own.ID, dbtest.LinkAB, dbtest.T0, 10)
	if err != nil || len(ts) != 4 || ts[0].Cause != federation.DeliveryStalled {
		t.Errorf("the history is %+v, %v", ts, err)
	}
}
