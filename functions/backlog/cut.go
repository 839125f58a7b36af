package backlog

import (
	"context"
	"fmt"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxCut is the maximum number of alerts that are deleted in one step. pageSize is the number of alerts per read
	// request.
	maxCut, pageSize = 10_000, 2_000
	// overhead is an upper limit of the bytes that the stream stores for an alert in addition to subject, headers and
	// payload.
	overhead = 40
)

// cut describes one deletion: the sequence below which the candidates are deleted, and their number.
type cut struct {
	before   uint64
	messages int
}

// findCut returns the cut for the next deletion. The cut covers as many of the oldest candidates as necessary to remove
// the excess, but at most maxCut. findCut reads only the headers of the alerts.
func findCut(ctx context.Context, alerts jetstream.Stream, s candidates, excess federation.Excess) (c cut, err error) {
	config := jetstream.ConsumerConfig{
		Description: "finds alerts to delete from the full backlog", FilterSubjects: s.filters, HeadersOnly: true,
	}
	err = streamscan.Each(ctx, alerts, config, pageSize, func(msg jetstream.Msg, m *jetstream.MsgMetadata) (bool, error) {
		if excess.None() || m.Sequence.Stream >= s.before || c.messages >= maxCut {
			return false, nil
		}
		size, err := sizeOf(msg)
		excess.Messages, excess.Bytes = excess.Messages-1, excess.Bytes-size
		c.before, c.messages = m.Sequence.Stream+1, c.messages+1
		return true, err
	})
	if err != nil {
		return cut{}, fmt.Errorf("reading the oldest alerts: %w", err)
	}
	return c, nil
}

// sizeOf returns the size of an alert in the stream. It is rounded up, so that one step never deletes more than
// necessary; the next step deletes the remainder.
func sizeOf(msg jetstream.Msg) (int64, error) {
	payload, err := strconv.ParseInt(msg.Headers().Get("Nats-Msg-Size"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("reading the size of an alert: %w", err)
	}
	size := payload + int64(len(msg.Subject())) + overhead
	for name, values := range msg.Headers() {
		for _, v := range values {
			size += int64(len(name) + len(v) + len(": \r\n"))
		}
	}
	return size, nil
}
