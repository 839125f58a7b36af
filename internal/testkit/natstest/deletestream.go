package natstest

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// DeleteStream deletes a stream, so that the test can create it again at once.
//
// After the last stream of an account is deleted, the server removes the folder of the streams in the background. A
// stream that is created at that moment fails with "error creating store for stream". So DeleteStream first adds an
// empty stream, which keeps the folder.
func DeleteStream(t testing.TB, js jetstream.JetStream, name string) {
	t.Helper()
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "NATSTEST_PLACEHOLDER"}); err != nil {
		t.Fatal(err)
	}
	if err := js.DeleteStream(t.Context(), name); err != nil {
		t.Fatal(err)
	}
}
