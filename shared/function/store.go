package function

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Message is a message for a local stream.
type Message struct {
	Subject string
	// ID is the message ID. The stream ignores a second message with the same ID within its duplicate window.
	ID      string
	Payload []byte
	// Proof is set if another site signed the message and this site only forwards it.
	Proof *Proof
	// Trace is the trace that the message belongs to, or "".
	Trace string
}

// Store publishes messages to the local streams that capture their subjects, and waits for the confirmations. Messages
// that peers receive are signed, unless they have a proof.
//
// It returns the stream sequence of each message, or 0 if the message was not stored. A duplicate has the sequence of
// the first copy. err is the first failure; it is Unavailable if JetStream does not respond.
//
// Many messages for one stream are sent as atomic batches, because the server syncs a batch to disk only once. If the
// server rejects a batch, its messages are published individually.
func (b *Bus) Store(ctx context.Context, msgs []Message) (sequences []uint64, err error) {
	s := storeCall{
		bus: b, msgs: msgs, out: make([]*nats.Msg, len(msgs)),
		sequences: make([]uint64, len(msgs)), acks: make([]jetstream.PubAckFuture, len(msgs)),
	}
	if err := s.encode(); err != nil {
		return s.sequences, err
	}
	for i, m := range msgs {
		end := b.publishSpan(ctx, m, s.out[i])
		defer end() //nolint:gocritic // the span of each message ends when all are confirmed
	}
	batches, single := s.split()
	s.publish(single)
	for _, batch := range batches {
		s.publishBatch(ctx, batch)
	}
	s.await(ctx)
	return s.sequences, s.failed
}

// storeCall is the state of one call of [Bus.Store]. Its slices have one element per message.
type storeCall struct {
	bus       *Bus
	msgs      []Message
	out       []*nats.Msg              // the encoded messages
	acks      []jetstream.PubAckFuture // nil for the messages of a batch
	sequences []uint64
	failed    error // the first failure
}

func (s *storeCall) fail(err error) {
	if s.failed == nil {
		s.failed = err
	}
}

// encode stores the messages, with their signatures or proofs, in the field out.
func (s *storeCall) encode() error {
	own := make([]*nats.Msg, 0, len(s.msgs))
	for i, m := range s.msgs {
		s.out[i] = &nats.Msg{Subject: m.Subject, Data: m.Payload, Header: nats.Header{}}
		if m.Proof != nil {
			setProof(s.out[i], *m.Proof)
		} else {
			own = append(own, s.out[i])
		}
		if m.ID != "" {
			s.out[i].Header.Set(jetstream.MsgIDHeader, m.ID)
		}
	}
	return s.bus.signForPeers(own)
}

// batch contains the indexes of the messages that are stored in one stream as an atomic batch.
type batch struct {
	stream  string
	indexes []int
}

// split returns the atomic batches, and the indexes of the messages that are published individually, in order.
func (s *storeCall) split() (batches []batch, single []int) {
	byStream := map[string][]int{}
	for i, m := range s.msgs {
		name := subject.CapturedBy(s.bus.site.ID, m.Subject)
		byStream[name] = append(byStream[name], i)
	}
	for name, all := range byStream {
		if name == "" || len(all) < minBatch || !s.bus.supportsBatches(name) {
			single = append(single, all...)
			continue
		}
		for indexes := range slices.Chunk(all, maxBatch) {
			batches = append(batches, batch{name, indexes})
		}
	}
	slices.Sort(single)
	return batches, single
}

// publish publishes messages individually. It does not wait for the confirmations; see [storeCall.await].
func (s *storeCall) publish(indexes []int) {
	for _, i := range indexes {
		ack, err := s.bus.js.PublishMsgAsync(s.out[i])
		if err != nil {
			s.fail(fault.New(fault.Unavailable, "publishing to %s: %v", s.out[i].Subject, err))
			return
		}
		s.acks[i] = ack
	}
}

// publishBatch stores a batch. A rejected batch is not stored at all, so its messages are then published individually.
// One duplicate is enough for the server to reject a batch.
func (s *storeCall) publishBatch(ctx context.Context, b batch) {
	msgs := make([]*nats.Msg, len(b.indexes))
	for n, i := range b.indexes {
		msgs[n] = s.out[i]
	}
	first, err := s.bus.storeBatch(ctx, msgs)
	switch {
	case err == nil:
		for n, i := range b.indexes {
			s.sequences[i] = first + uint64(n)
		}
	case errors.Is(err, errBatchRejected):
		if errors.Is(err, errBatchesUnsupported) {
			s.bus.noteUnsupportedBatches(b.stream)
		} else {
			s.bus.log.Debug("batch rejected, publishing messages individually", "stream", b.stream, "messages", len(msgs),
				"error", err)
		}
		s.publish(b.indexes)
	case ctx.Err() != nil:
		s.fail(fault.New(fault.Timeout, "the stream %s did not respond in time", b.stream))
	default:
		s.fail(fault.New(fault.Unavailable, "the stream %s did not respond: %v", b.stream, err))
	}
}

// await waits for the confirmations of the messages that were published individually.
func (s *storeCall) await(ctx context.Context) {
	for i, ack := range s.acks {
		if ack == nil {
			continue
		}
		select {
		case stored := <-ack.Ok():
			s.sequences[i] = stored.Sequence
		case err := <-ack.Err():
			if err = s.awaitFirstCopy(ctx, i, err); err != nil {
				s.fail(fault.New(fault.Unavailable, "the stream for %s did not store a message: %v", s.out[i].Subject, err))
			}
		case <-ctx.Done():
			select {
			case stored := <-ack.Ok(): // it has arrived in time, so the caller need not repeat this message
				s.sequences[i] = stored.Sequence
			default:
				s.fail(fault.New(fault.Timeout, "the stream for %s did not respond in time", s.out[i].Subject))
			}
		}
	}
}

// errInProcess is the answer of a cluster to a duplicate of a message that it is still replicating.
var errInProcess = &jetstream.APIError{ErrorCode: 10158}

// awaitFirstCopy repeats a message that has failed with errInProcess, to get its sequence. It returns any other error.
func (s *storeCall) awaitFirstCopy(ctx context.Context, i int, err error) error {
	for n := 0; errors.Is(err, errInProcess) && s.failed == nil && n < 10; n++ {
		var stored *jetstream.PubAck
		if stored, err = s.bus.js.PublishMsg(ctx, s.out[i]); err == nil {
			s.sequences[i] = stored.Sequence
		} else if backoff.Sleep(ctx, time.Millisecond<<n) != nil {
			break
		}
	}
	return err
}
