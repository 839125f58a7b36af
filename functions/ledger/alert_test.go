package ledger_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/sharing/outbox/outboxtest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// These states are expected by several tests.
const (
	belowFloor  = "queued: in the stream; the peer has not acknowledged all alerts up to this one"
	notInStream = "unknown: no longer in the stream, so acknowledgements do not prove the delivery"
	notRecorded = "unknown: no record of its sharing: it was raised under another gate, or before such records existed"
)

// queue stores an alert and its message in the outbox, and returns its ID.
func (s site) queue(t *testing.T, id string, severity federation.Severity) string {
	t.Helper()
	s.raise(t, id, severity, time.Now(), outboxdb.Outgoing{
		Subject: subject.Alert(severity), MsgID: id, AlertID: id, Payload: fmt.Appendf(nil, `{"origin_alert_id":%q}`, id),
	})
	return id
}

// share stores an alert and publishes it.
func (s site) share(t *testing.T, id string, severity federation.Severity) string {
	t.Helper()
	s.queue(t, id, severity)
	outboxtest.Publish(t, s.store, s.bus)
	return id
}

func TestDeliveryStateOfAlertIsQueuedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	s.raise(t, "low", federation.Low, time.Now())
	equal(t, "below the gate", s.state(t, "low"), "kept: severity low is below the minimum high")

	s.queue(t, "first", federation.High)
	s.queue(t, "second", federation.Critical)
	equal(t, "in the outbox", s.state(t, "first"), "queued: in the outbox")
	outboxtest.Publish(t, s.store, s.bus)
	equal(t, "without a consumer", s.state(t, "first"), "queued: site-b is not admitted yet")

	c := admit(t, s.bus, own, peer)
	equal(t, "in the stream", s.state(t, "first"), belowFloor)
	msgs := natstest.Fetch(t, c, 2)
	ack(t, msgs[1])
	equal(t, "acknowledged above the floor", s.state(t, "second"), belowFloor)
	ack(t, msgs[0])
	equal(t, "first, acknowledged", s.state(t, "first"), "stored")
	equal(t, "second, acknowledged", s.state(t, "second"), "stored")

	s.raise(t, "unrecorded", federation.High, time.Now())
	equal(t, "without a record", s.state(t, "unrecorded"), notRecorded)
	equal(t, "shared under a wider gate", s.state(t, s.share(t, "wide", federation.Medium)),
		"unknown: shared before the gate was narrowed; whether the peer has it is not recorded")
}

func TestDeliveryStateIsUnknownAfterStreamDeletesAlert(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	c := admit(t, s.bus, own, peer)
	for _, id := range []string{"first", "second", "middle"} {
		s.share(t, id, federation.High)
	}
	s.share(t, "last", federation.Critical)
	ack(t, natstest.Fetch(t, c, 4)...)
	alerts := s.alerts(t)
	if err := alerts.Purge(t.Context(), jetstream.WithPurgeSequence(2)); err != nil {
		t.Fatal(err)
	}
	equal(t, "deleted from the start", s.state(t, "first"), notInStream)
	equal(t, "still in the stream", s.state(t, "second"), "stored")

	// The function backlog deletes by severity, so also between other alerts.
	equal(t, "in the middle", s.state(t, "middle"), "stored")
	if err := alerts.Purge(t.Context(), jetstream.WithPurgeSubject(subject.Alert(federation.High))); err != nil {
		t.Fatal(err)
	}
	equal(t, "deleted from the middle", s.state(t, "middle"), notInStream)
	equal(t, "after it", s.state(t, "last"), "stored")

	if err := s.bus.JetStream().DeleteStream(t.Context(), subject.AlertStream(own)); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the stream is created again", func() bool {
		_, err := s.bus.JetStream().Stream(t.Context(), subject.AlertStream(own))
		return err == nil
	})
	admit(t, s.bus, own, peer)
	publish(t, s.bus, federation.High, federation.High, federation.High, federation.High) // uses the sequences again
	equal(t, "of the deleted stream", s.state(t, "last"), notInStream)
}

func TestRejectedAlertStaysRejectedAfterStreamDeletesIt(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	c := admit(t, s.bus, own, peer)
	s.share(t, "bad", federation.High)
	reject(t, natstest.Fetch(t, c, 1)[0], "it is bad")
	natstest.Eventually(t, "the rejection is recorded", func() bool { return s.state(t, "bad") == "refused: it is bad" })
	if err := s.alerts(t).Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
	equal(t, "deleted from the stream", s.state(t, "bad"), "refused: it is bad")
}

func TestAlertOfPeerHasNoDeliveries(t *testing.T) {
	t.Parallel()
	s := newSite(t, startPrimary(t), time.Now)
	received := federation.SharedAlert{
		Version: federation.SharedAlertVersion, OriginSite: peer, OriginID: "1", RaisedAt: time.Now(),
		NewAlert: federation.NewAlert{Title: "beacon", Severity: federation.High, Source: "edr"},
	}.Received("here-1", time.Now())
	if _, err := s.store.ReceiveAlerts(t.Context(), []federation.Alert{received}, nil); err != nil {
		t.Fatal(err)
	}
	d, err := function.Ask(t.Context(), s.bus, own, ask.AlertDeliveries, ask.AlertID{ID: "here-1"})
	if err != nil || d.OriginSite != peer || d.Deliveries == nil || len(d.Deliveries) != 0 {
		t.Errorf("got %+v and error %v, want the origin %s and an empty list", d, err, peer)
	}
	_, err = function.Ask(t.Context(), s.bus, own, ask.AlertDeliveries, ask.AlertID{ID: "unknown"})
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("unknown alert: %v, want the code not_found", err)
	}
}
