package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// sourceInterval is the interval at which the runtime checks that the consumer of the rejections exists. It
	// also checks this when a pull fails.
	sourceInterval = time.Minute
	// rejectionBatch is the maximum number of rejections per transaction. rejectionLinger is the time for which the first
	// rejection of a batch waits for others.
	rejectionBatch  = 100
	rejectionLinger = 50 * time.Millisecond
	// maxReason is the maximum length of a stored reason in bytes. The text comes from the peer.
	maxReason = 500
)

// advisory is the message of the NATS server that a peer has terminated a delivery. Peers do this to reject an alert.
type advisory struct {
	Consumer string    `json:"consumer"`
	Sequence uint64    `json:"stream_seq"`
	Reason   string    `json:"reason"`
	At       time.Time `json:"timestamp"`
}

// rejectionSource returns the consumer of the advisories and creates it if it is missing. It returns no source while
// the runtime still creates the stream.
func (l ledger) rejectionSource(ctx context.Context) ([]function.Source, error) {
	site := l.bus.Site().ID
	s := function.Source{Site: site, Stream: subject.RefusalStream(site), Consumer: subject.RefusalConsumer}
	_, err := l.bus.JetStream().Consumer(ctx, s.Stream, s.Consumer)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		_, err = l.bus.JetStream().CreateOrUpdateConsumer(ctx, s.Stream, jetstream.ConsumerConfig{
			Durable:     s.Consumer,
			Description: "rejections by peers, to be stored in the database",
			AckPolicy:   jetstream.AckExplicitPolicy,
			AckWait:     15 * time.Second,
			MaxDeliver:  -1, // the function runtime limits the attempts
		})
	}
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("creating the consumer of rejections: %w", err)
	}
	return []function.Source{s}, nil
}

func (l ledger) recordRejections(ctx context.Context, advisories []advisory) error {
	alerts, err := l.bus.JetStream().Stream(ctx, subject.AlertStream(l.bus.Site().ID))
	if err != nil {
		return unavailable(err)
	}
	rs := make([]deliverydb.PeerRejection, len(advisories))
	for i, a := range advisories {
		if rs[i], err = newRejection(ctx, alerts, a); err != nil {
			return err
		}
	}
	return l.store.RecordPeerRejections(ctx, rs)
}

// newRejection returns the rejection that the server reported, with details of the message if the stream still contains
// it.
func newRejection(ctx context.Context, alerts jetstream.Stream, a advisory) (deliverydb.PeerRejection, error) {
	peer := subject.ConsumerPeer(a.Consumer)
	if !peer.Valid() {
		return deliverydb.PeerRejection{}, fault.New(fault.Invalid, "the consumer %q belongs to no peer", a.Consumer)
	}
	r := deliverydb.PeerRejection{Peer: peer, Sequence: a.Sequence, Reason: cleanReason(a.Reason), At: a.At}
	msg, err := alerts.GetMsg(ctx, a.Sequence)
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return r, nil
	case err != nil:
		return deliverydb.PeerRejection{}, unavailable(err)
	case msg.Time.After(a.At): // another message: the stream was created again and its sequences restarted at 1
		return r, nil
	}
	r.PublishedAt, r.Subject, r.AlertID = msg.Time, msg.Subject, alertID(msg.Data)
	return r, nil
}

// alertID returns the alert ID in a payload, or an empty string if it contains no valid one. A rejected payload can be
// anything.
func alertID(payload []byte) string {
	var alert struct {
		ID string `json:"origin_alert_id"`
	}
	if json.Unmarshal(payload, &alert) != nil || (ask.AlertID{ID: alert.ID}).Validate() != nil {
		return ""
	}
	return alert.ID
}

// cleanReason shortens a peer's text and removes characters that the databases cannot store: NUL in PostgreSQL and
// invalid UTF-8.
func cleanReason(reason string) string {
	reason = strings.ReplaceAll(reason, "\x00", "")
	return strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
}
