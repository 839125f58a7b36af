package ledger

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// alertStream is the state of this site's stream of shared alerts at one moment.
type alertStream struct {
	jetstream.Stream
	created time.Time
	state   jetstream.StreamState
	// consumers are the durable consumers by name. They are read after the state.
	consumers map[string]*jetstream.ConsumerInfo
	// rejecting contains the peers that have rejected an alert of the stream.
	rejecting map[federation.SiteID]bool
	readAt    time.Time // of the consumers
}

// maxIdleAge limits how long the gauges rely on consumers without pending alerts. A changed gate can give a consumer
// pending alerts although the stream stays the same.
const maxIdleAge = 30 * time.Second

// isDelivered reports whether no consumer has pending alerts.
func (s alertStream) isDelivered() bool {
	for _, c := range s.consumers {
		if c.NumPending > 0 || c.NumAckPending > 0 {
			return false
		}
	}
	return true
}

// readStream reads the stream and its consumers. It reuses the consumers of earlier, if this is not nil, is recent and
// has the same messages.
func (l ledger) readStream(ctx context.Context, earlier *alertStream) (alertStream, error) {
	s, err := l.bus.JetStream().Stream(ctx, subject.AlertStream(l.bus.Site().ID))
	if err != nil {
		return alertStream{}, unavailable(err)
	}
	info, err := s.Info(ctx, jetstream.WithSubjectFilter(subject.AllAlerts))
	if err != nil {
		return alertStream{}, unavailable(err)
	}
	read := alertStream{Stream: s, created: info.Created, state: info.State, readAt: time.Now()}
	if earlier != nil && time.Since(earlier.readAt) < maxIdleAge && reflect.DeepEqual(earlier.state, info.State) {
		read.consumers, read.readAt = earlier.consumers, earlier.readAt
	} else if read.consumers, err = stream.Consumers(ctx, s); err != nil {
		return alertStream{}, unavailable(err)
	}
	read.rejecting, err = l.store.RejectingPeers(ctx, info.State.FirstSeq, info.State.LastSeq)
	return read, err
}

// unavailable converts an error of the local JetStream to an error for the client.
func unavailable(err error) error {
	return fault.New(fault.Unavailable, "reading the stream of shared alerts: %v", err)
}

// lanes returns the consumers of a peer. There is none before the peer is admitted. A peer that was admitted by a
// version without lanes has one consumer for all severities.
func (s alertStream) lanes(peer federation.SiteID) (found []*jetstream.ConsumerInfo) {
	for _, lane := range subject.AlertConsumers(peer) {
		if c := s.consumers[lane.Consumer]; c != nil {
			found = append(found, c)
		}
	}
	return found
}

// holds reports whether the stream still contains the published version of an alert. The stream can contain older
// messages but not this version, because the function backlog deletes by severity.
func (s alertStream) holds(ctx context.Context, sharing outboxdb.Sharing) (bool, error) {
	if !sharing.In(s.created, s.state.FirstSeq, s.state.LastSeq) {
		return false, nil
	}
	_, err := s.GetMsg(ctx, sharing.Sequence)
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return false, nil
	case err != nil:
		return false, unavailable(err)
	}
	return true, nil
}

// oldestPending returns the time at which the oldest pending alert of the given lanes entered the stream. This is the
// first alert after an acknowledgement floor. The result is nil if no alert is pending any more.
func (s alertStream) oldestPending(ctx context.Context, lanes []*jetstream.ConsumerInfo) (*time.Time, error) {
	var first *jetstream.RawStreamMsg
	for _, c := range lanes {
		for _, f := range stream.Filter(c.Config) {
			msg, err := s.GetMsg(ctx, c.AckFloor.Stream+1, jetstream.WithGetMsgSubject(f))
			switch {
			case errors.Is(err, jetstream.ErrMsgNotFound):
			case err != nil:
				return nil, unavailable(err)
			case first == nil || msg.Sequence < first.Sequence:
				first = msg
			}
		}
	}
	if first == nil {
		return nil, nil
	}
	return new(first.Time.UTC()), nil
}

// remoteLanes returns the consumers that a peer keeps for this site. There is none before the peer has admitted this
// site. The request needs only the permission to read these consumers.
func (l ledger) remoteLanes(ctx context.Context, peer federation.SiteID) ([]*jetstream.ConsumerInfo, error) {
	js, err := l.bus.JetStreamOf(peer)
	if err != nil {
		return nil, err
	}
	var found []*jetstream.ConsumerInfo
	for _, lane := range subject.AlertConsumers(l.bus.Site().ID) {
		c, err := js.Consumer(ctx, subject.AlertStream(peer), lane.Consumer)
		switch {
		case errors.Is(err, jetstream.ErrConsumerNotFound):
		case err != nil:
			return nil, err
		default:
			found = append(found, c.CachedInfo())
		}
	}
	return found, nil
}

// filtersOf returns the distinct filter subjects of the lanes.
func filtersOf(lanes []*jetstream.ConsumerInfo) []string {
	var all []string
	for _, c := range lanes {
		all = append(all, stream.Filter(c.Config)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
