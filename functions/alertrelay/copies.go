package alertrelay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// No filter checks the copy of an alert for a single peer, and its gate can change while the copy waits in the outbox.

// isCopy reports whether a message sends an alert of this site to a single peer.
func isCopy(q outboxdb.Queued) bool { return q.AlertID != "" && q.Peer != "" && q.Proof == nil }

// isRejected reports whether a message is a copy that the gate of its peer rejects.
func isRejected(gates federation.Gates, q outboxdb.Queued) bool {
	var alert federation.SharedAlert
	if !isCopy(q) || json.Unmarshal(q.Payload, &alert) != nil { // the peer rejects an invalid one
		return false
	}
	return slices.ContainsFunc(federation.Severities(), func(s federation.Severity) bool {
		hasSeverity := q.Subject == subject.AlertTo(s, q.Peer) || q.Subject == subject.AlertVia(s, q.Peer)
		return hasSeverity && !federation.PeerAudience(gates.For(q.Peer)).Passes(alert, s)
	})
}

// gatesFor returns the outbound gates if one of the messages is a copy, and the zero value otherwise.
func (r relay) gatesFor(ctx context.Context, queued []outboxdb.Queued) (federation.Gates, error) {
	if !slices.ContainsFunc(queued, isCopy) {
		return federation.Gates{}, nil
	}
	return r.store.Gates(ctx, r.bus.Site().ID, federation.Outbound, r.filters.gate)
}

// withdrawOvertaken deletes the published copies whose gate has become stricter since it was checked, because peeradmit
// may have searched the stream before they arrived.
func (r relay) withdrawOvertaken(ctx context.Context, checked federation.Gates, sent []outboxdb.Queued,
	sequences []uint64) error {
	gates, err := r.gatesFor(ctx, sent)
	if err != nil || maps.EqualFunc(gates.Peers, checked.Peers, federation.Gate.Equal) {
		return err
	}
	alerts, err := r.bus.JetStream().Stream(ctx, subject.AlertStream(r.bus.Site().ID))
	if err != nil {
		return fmt.Errorf("opening the stream of shared alerts: %w", err)
	}
	for i, q := range sent {
		if sequences[i] == 0 || !isRejected(gates, q) {
			continue
		}
		if err := stream.DeleteMsg(ctx, alerts, sequences[i]); err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return fmt.Errorf("withdrawing alert %s: %w", q.AlertID, err)
		}
	}
	return nil
}
