package function

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"uuid"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The headers of the messages in an atomic batch. A batch consists of consecutive messages on one connection. The
// stream stores either all of them or none. The last message completes the batch, and its confirmation is valid for all
// messages.
//
// This package sends batches itself, because nats.go cannot, and github.com/synadia-io/orbit.go/jetstreamext does not
// notice a lost connection.
const (
	headerBatch         = "Nats-Batch-Id"
	headerBatchSequence = "Nats-Batch-Sequence" // from 1
	headerBatchCommit   = "Nats-Batch-Commit"
)

const (
	// minBatch is the lowest number of messages that are sent as a batch. The server creates and syncs a temporary store
	// per batch. That takes as long as about twenty single messages and 3 ms of CPU time, which a server with a longer
	// sync interval should not spend on a few messages. Under load, more messages wait, so batches form anyway.
	// docs/adr/0012 has the figures.
	minBatch = 50
	// maxBatch is the highest number of messages that a server accepts in a batch.
	maxBatch = 1000
	// unsupportedFor is the time for which a stream gets no batches after it has rejected one as unsupported.
	unsupportedFor = time.Minute
)

var (
	// errBatchRejected means that the stream stored none of the messages.
	errBatchRejected = errors.New("batch rejected")
	// errBatchesUnsupported means that the stream or its server does not support batches.
	errBatchesUnsupported = fmt.Errorf("%w: the stream does not support batches", errBatchRejected)
)

// errCodeBatchesDisabled is the error code of a stream that does not allow batches.
const errCodeBatchesDisabled jetstream.ErrorCode = 10174

// storeBatch stores messages of one stream as an atomic batch. It returns the stream sequence of the first message. The
// other messages have the sequences that follow. After any error other than [errBatchRejected], the messages may or may
// not be stored.
func (b *Bus) storeBatch(ctx context.Context, msgs []*nats.Msg) (first uint64, err error) {
	ctx, done := b.whileConnected(ctx)
	defer done()
	id, last := uuid.New().String(), len(msgs)-1
	defer func() {
		for _, m := range msgs { // the caller may publish them individually
			for _, h := range []string{headerBatch, headerBatchSequence, headerBatchCommit} {
				m.Header.Del(h)
			}
		}
	}()
	for i, m := range msgs {
		m.Header.Set(headerBatch, id)
		m.Header.Set(headerBatchSequence, strconv.Itoa(i+1))
		if i == last {
			break
		}
		if err := b.nc.PublishMsg(m); err != nil { // the server discards an incomplete batch
			return 0, fmt.Errorf("%w: %w", errBatchRejected, err)
		}
	}
	msgs[last].Header.Set(headerBatchCommit, "1")
	response, err := b.nc.RequestMsgWithContext(ctx, msgs[last])
	switch {
	case errors.Is(err, nats.ErrNoResponders), errors.Is(err, nats.ErrMaxPayload):
		return 0, fmt.Errorf("%w: %w", errBatchRejected, err)
	case err != nil:
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	var ack struct {
		Sequence uint64              `json:"seq"` // of the last message
		Batch    string              `json:"batch"`
		Count    int                 `json:"count"`
		Error    *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(response.Data, &ack); err != nil {
		return 0, fmt.Errorf("decoding the confirmation of a batch: %w", err)
	}
	switch {
	case ack.Error != nil && ack.Error.ErrorCode == errCodeBatchesDisabled:
		return 0, errBatchesUnsupported
	case ack.Error != nil:
		return 0, fmt.Errorf("%w: %w", errBatchRejected, ack.Error)
	case ack.Batch != id || ack.Count != len(msgs): // a server without batches has stored each message individually
		return 0, errBatchesUnsupported
	}
	return ack.Sequence - uint64(last), nil
}

// whileConnected returns a context that also ends when the connection is lost, because the response to a request is
// then lost too. The caller must call done.
func (b *Bus) whileConnected(ctx context.Context) (inner context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	lost := b.nc.StatusChanged(nats.RECONNECTING, nats.CLOSED)
	go func() {
		select {
		case <-lost:
			cancel(nats.ErrDisconnected)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil); b.nc.RemoveStatusListener(lost) }
}

// supportsBatches returns false if the stream has rejected a batch as unsupported within the last minute.
func (b *Bus) supportsBatches(stream string) bool {
	value, _ := b.unsupportedBatches.Load(stream)
	at, unsupported := value.(time.Time)
	return !unsupported || time.Since(at) > unsupportedFor
}

// noteUnsupportedBatches records that a stream does not support batches. The first time, it logs a warning.
func (b *Bus) noteUnsupportedBatches(stream string) {
	if _, logged := b.unsupportedBatches.Swap(stream, time.Now()); !logged {
		b.log.Warn("stream does not support atomic batches, publishing messages individually; they need nats-server 2.12",
			"stream", stream)
	}
}
