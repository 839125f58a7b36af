package peeradmit

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// A new filter does not stop the copies that were made for one peer under its earlier gate, nor the messages that the
// server has sent and would send again. This file applies a changed gate to both.

// gateKey is the key in the metadata of a consumer for the gate that was applied to its backlog.
const gateKey = "gate"

// A site examines up to maxExamined waiting copies per severity, and deletes up to maxDeleted one by one, because each
// deletion writes a file. Beyond that, it deletes all, and reconciliation sends the admitted ones again.
const (
	maxExamined = 5000
	maxDeleted  = 100
)

// gateMark returns the value for [gateKey].
func gateMark(g federation.Gate) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", g.Severities(), g.Sources, g.ExceptSources,
		g.StripIOCs)))
}

// applyToBacklog withdraws the waiting alerts of a lane that a gate rejects. The consumer must have the filter of this
// gate already.
func (a admitter) applyToBacklog(ctx context.Context, peer federation.SiteID, gate federation.Gate, lane subject.Lane,
	consumer jetstream.Consumer) error {
	// The first update after a restart of the server returns the state that the consumer had at the start.
	c, err := consumer.Info(ctx)
	if err != nil || (c.NumPending == 0 && c.NumAckPending == 0) {
		return err
	}
	alerts, err := a.bus.JetStream().Stream(ctx, c.Stream)
	if err != nil {
		return fmt.Errorf("opening the stream of shared alerts: %w", err)
	}
	for _, severity := range lane.Severities {
		isRejected := func(s federation.SharedAlert) bool {
			return s.OriginSite == a.bus.Site().ID && !federation.PeerAudience(gate).Passes(s, severity)
		}
		if err := withdraw(ctx, alerts, subject.AlertTo(severity, peer), c.AckFloor.Stream+1, isRejected); err != nil {
			return fmt.Errorf("withdrawing alerts from the backlog: %w", err)
		}
	}
	// The server forgets the unacknowledged messages, and selects all again with the filter. This also serves a waiting
	// pull after a wider gate.
	_, err = alerts.ResetConsumer(ctx, lane.Consumer)
	return err
}

// withdraw deletes the rejected messages with a subject, beginning at a sequence.
func withdraw(ctx context.Context, alerts jetstream.Stream, subj string, from uint64,
	isRejected func(federation.SharedAlert) bool) error {
	for examined, deleted := 0, 0; examined < maxExamined && deleted < maxDeleted; examined++ {
		msg, err := alerts.GetMsg(ctx, from, jetstream.WithGetMsgSubject(subj))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		from = msg.Sequence + 1
		var alert federation.SharedAlert
		if json.Unmarshal(msg.Data, &alert) != nil || !isRejected(alert) { // the peer rejects an invalid one
			continue
		}
		if err := stream.DeleteMsg(ctx, alerts, msg.Sequence); err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return err
		}
		deleted++
	}
	return alerts.Purge(ctx, jetstream.WithPurgeSubject(subj))
}
