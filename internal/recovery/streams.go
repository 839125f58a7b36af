package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// pageSize is the number of messages that are handled together.
	pageSize = 200
	// requestTimeout limits one request to JetStream.
	requestTimeout = 5 * time.Second
)

// errJetStream marks the errors of JetStream, as opposed to those of the database.
var errJetStream = errors.New("reading a stream")

// consumers store work for the events that they read.
var consumers = []string{subject.NotifyConsumer, subject.InvokeConsumer}

// open returns a stream, or nil if it does not exist.
func (s Site) open(ctx context.Context, name string) (stream jetstream.Stream, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if stream, err = s.bus.JetStream().Stream(ctx, name); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("%w: %w", errJetStream, err)
	}
	return stream, nil
}

// sequenceIn returns the sequence of a position, or 0 if the stream was replaced or went back since then.
func sequenceIn(stream jetstream.Stream, p recoverydb.Position) uint64 {
	if info := stream.CachedInfo(); !info.Created.Equal(p.Created) || info.State.LastSeq < p.Sequence {
		return 0
	}
	return p.Sequence
}

// eachPage passes the messages after a sequence to handle, up to the last one that the stream had when it was opened.
func eachPage(ctx context.Context, stream jetstream.Stream, after uint64,
	handle func(page [][]byte, last uint64) error) error {
	end := stream.CachedInfo().State.LastSeq
	if end <= after {
		return nil
	}
	var page [][]byte
	var failed error
	config := jetstream.ConsumerConfig{DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: after + 1}
	err := streamscan.Each(ctx, stream, config, pageSize, func(msg jetstream.Msg, m *jetstream.MsgMetadata) (bool, error) {
		if page = append(page, msg.Data()); len(page) == pageSize {
			page, failed = nil, handle(page, m.Sequence.Stream)
		}
		return m.Sequence.Stream < end, failed
	})
	switch {
	case failed != nil:
		return failed
	case err != nil:
		return fmt.Errorf("%w: %w", errJetStream, err)
	}
	return handle(page, end)
}

// compare imports new receipts, and begins a recovery if the database lacks the newest alert in the stream of events.
// It returns this stream, or nil.
func (s Site) compare(ctx context.Context, state recoverydb.State) (jetstream.Stream, error) {
	if err := s.importReceipts(ctx, state.Receipts); err != nil {
		return nil, err
	}
	events, err := s.open(ctx, subject.EventStream(s.bus.Site().ID))
	if events == nil {
		return nil, err
	}
	isLost, err := s.lacksNewestAlert(ctx, events, sequenceIn(events, state.Events))
	if isLost {
		err = s.begin(ctx, time.Time{})
	}
	if isLost && err == nil { // the alert may never return, and must not be the sign of a second loss
		err = s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) { moveEvents(state, events) })
	}
	return events, err
}

func (s Site) importReceipts(ctx context.Context, from recoverydb.Position) error {
	receipts, err := s.open(ctx, subject.ReceiptStream(s.bus.Site().ID))
	if receipts == nil {
		return err
	}
	return eachPage(ctx, receipts, sequenceIn(receipts, from), func(page [][]byte, last uint64) error {
		if err := s.store.ImportReceipts(ctx, page, s.now()); err != nil {
			return err
		}
		return s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
			state.Receipts = recoverydb.Position{Created: receipts.CachedInfo().Created, Sequence: last}
		})
	})
}

func (s Site) lacksNewestAlert(ctx context.Context, events jetstream.Stream, after uint64) (bool, error) {
	if events.CachedInfo().State.LastSeq <= after {
		return false, nil
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, kind := range []federation.EventKind{federation.AlertStored, federation.AlertsStored} {
		msg, err := events.GetLastMsgForSubject(limited, subject.Event(s.bus.Site().ID, kind))
		if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
			return false, fmt.Errorf("%w: %w", errJetStream, err)
		}
		var e Event
		if err != nil || msg.Sequence <= after || json.Unmarshal(msg.Data, &e) != nil || len(e.alertIDs()) == 0 {
			continue
		}
		if stored, err := s.store.AlertsOf(ctx, e.alertIDs()[:1]); err != nil || len(stored) == 0 {
			return err == nil, err
		}
	}
	return false, nil
}

// moveEvents stores that the database was compared with all events.
func moveEvents(state *recoverydb.State, events jetstream.Stream) {
	info := events.CachedInfo()
	if !info.Created.Equal(state.Events.Created) {
		state.Handled, state.Replay = nil, nil
	}
	state.Events = recoverydb.Position{Created: info.Created, Sequence: info.State.LastSeq}
}

// follow compares the database with the streams, and stores how far the consumers have come. It writes nothing at an
// idle site.
//
// The first call of a process also requests a replay from the stored positions. The database may be a copy that has
// all alerts in the stream of events, but lacks the work for the last ones. Nothing else reveals such a loss.
func (s Site) follow(ctx context.Context, isFirst bool) error {
	state, err := s.store.RecoveryState(ctx)
	if err != nil {
		return err
	}
	events, err := s.compare(ctx, state)
	if err != nil || events == nil {
		return err
	}
	last, handled := events.CachedInfo().State.LastSeq, map[string]uint64{}
	var unused []string // must get no old events when they begin
	hasRead := map[string]bool{}
	for _, name := range consumers {
		c, err := events.Consumer(ctx, name)
		if err != nil && !errors.Is(err, jetstream.ErrConsumerNotFound) {
			return fmt.Errorf("reading the consumer %s: %w", name, err)
		}
		hasRead[name] = err == nil && c.CachedInfo().Delivered.Consumer > 0
		if err != nil {
			unused = append(unused, name)
		}
		if handled[name] = last; err == nil && (c.CachedInfo().NumPending > 0 || c.CachedInfo().NumAckPending > 0) {
			handled[name] = max(c.CachedInfo().AckFloor.Stream, min(state.Handled[name], sequenceIn(events, state.Events)))
		}
	}
	// A consumer that is behind may have acknowledged later events, which moves no position.
	needsReplay := isFirst && slices.ContainsFunc(consumers, func(name string) bool { return handled[name] < last })
	if !needsReplay && last == sequenceIn(events, state.Events) && maps.Equal(handled, state.Handled) {
		return nil
	}
	return s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		moveEvents(state, events)
		if isFirst {
			maps.DeleteFunc(state.Handled, func(name string, _ uint64) bool { return !hasRead[name] })
			requestReplay(state)
		}
		state.Handled = handled
		for _, name := range unused {
			delete(state.Replay, name)
		}
	})
}
