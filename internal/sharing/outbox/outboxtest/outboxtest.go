// Package outboxtest publishes the outbox in tests that do not run the function alertrelay.
package outboxtest

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Publish publishes the alerts in the outbox like alertrelay. The events stay in the outbox.
func Publish(t testing.TB, st *store.Store, bus *function.Bus) {
	t.Helper()
	for _, q := range storetest.Outbox(t, st) {
		if q.AlertID == "" {
			continue
		}
		message := function.Message{Subject: q.Subject, ID: q.MsgID, Payload: q.Payload}
		sequences, err := bus.Store(t.Context(), []function.Message{message})
		if err != nil {
			t.Fatal(err)
		}
		done := []outboxdb.Confirmed{{Queued: q, Sequence: sequences[0]}}
		if _, err := st.Published(t.Context(), time.Now(), done); err != nil {
			t.Fatal(err)
		}
	}
}
