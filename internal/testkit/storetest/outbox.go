package storetest

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Outbox returns the first 10,000 messages in the outbox.
func Outbox(t testing.TB, st *store.Store) []outboxdb.Queued {
	t.Helper()
	queued, err := st.Outbox(t.Context(), 10_000)
	if err != nil {
		t.Fatal(err)
	}
	return queued
}

// ClearOutbox deletes all messages in the outbox and returns them.
func ClearOutbox(t testing.TB, st *store.Store) []outboxdb.Queued {
	t.Helper()
	queued := Outbox(t, st)
	done := make([]outboxdb.Confirmed, len(queued))
	for i, q := range queued {
		done[i].Queued = q
	}
	if _, err := st.Published(t.Context(), time.Now(), done); err != nil {
		t.Fatal(err)
	}
	return queued
}

// Events decodes the events in the given messages. Each message must contain an event.
func Events(t testing.TB, queued []outboxdb.Queued) []federation.Event {
	t.Helper()
	events := make([]federation.Event, len(queued))
	for i, q := range queued {
		if err := json.Unmarshal(q.Payload, &events[i]); err != nil {
			t.Fatalf("decoding the event %s: %v", q.Payload, err)
		}
	}
	return events
}
