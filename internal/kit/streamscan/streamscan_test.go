package streamscan_test

import (
	"context"
	"slices"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/streamscan"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

// lateStream creates consumers whose answer to one fetch comes too late.
type lateStream struct {
	jetstream.Stream
	late *int // the number of that fetch, from 1
}

func (s lateStream) CreateConsumer(ctx context.Context, config jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	c, err := s.Stream.CreateConsumer(ctx, config)
	return &lateConsumer{c, s.late}, err
}

type lateConsumer struct {
	jetstream.Consumer
	late *int
}

func (c *lateConsumer) FetchNoWait(n int) (jetstream.MessageBatch, error) {
	if *c.late--; *c.late != 0 {
		return c.Consumer.FetchNoWait(n)
	}
	batch, err := c.Consumer.Fetch(n, jetstream.FetchMaxWait(natstest.Limit)) // the test has only full pages
	if err == nil {
		for range batch.Messages() { // the messages are dropped
		}
	}
	return batch, err
}

func TestEachReturnsAllMessagesOnceAfterLateAnswer(t *testing.T) {
	js := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "test").JetStream()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "S", Subjects: []string{"s"}})
	for i := 0; i < 6 && err == nil; i++ {
		_, err = js.Publish(ctx, "s", nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	for late := range 4 {
		var got []uint64
		err := streamscan.Each(ctx, lateStream{s, new(late)}, jetstream.ConsumerConfig{}, 2,
			func(_ jetstream.Msg, meta *jetstream.MsgMetadata) (bool, error) {
				got = append(got, meta.Sequence.Stream)
				return meta.NumPending > 0, nil
			})
		if err != nil || !slices.Equal(got, []uint64{1, 2, 3, 4, 5, 6}) {
			t.Errorf("with the late fetch %d: got %v, %v", late, got, err)
		}
	}
	if info, err := s.Info(ctx); err != nil || info.State.Consumers != 0 {
		t.Errorf("the consumers are not deleted: %+v, %v", info, err)
	}
}
