package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// eraseBatch is the number of messages that [Erase] reads at once.
const eraseBatch = 100

// Erase deletes and overwrites the messages of a stream whose data matches. It reads those that were stored since the
// given time, or all if the time is zero. A missing stream is no error.
func Erase(ctx context.Context, js jetstream.JetStream, name string, since time.Time, matches func([]byte) bool) error {
	s, err := js.Stream(ctx, name)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	if err == nil {
		err = erase(ctx, s, since, matches)
	}
	if err != nil {
		return fmt.Errorf("erasing in the stream %s: %w", name, err)
	}
	return nil
}

func erase(ctx context.Context, s jetstream.Stream, since time.Time, matches func([]byte) bool) (err error) {
	config := jetstream.ConsumerConfig{
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, InactiveThreshold: time.Minute,
	}
	if !since.IsZero() {
		config.DeliverPolicy, config.OptStartTime = jetstream.DeliverByStartTimePolicy, &since
	}
	c, err := s.CreateConsumer(ctx, config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.DeleteConsumer(ctx, c.CachedInfo().Name)) }()
	last, delivered := s.CachedInfo().State.LastSeq, uint64(0)
	for read := uint64(0); read < last; {
		batch, err := c.FetchNoWait(eraseBatch)
		if err != nil {
			return err
		}
		before := delivered
		for msg := range batch.Messages() {
			meta, err := msg.Metadata()
			if err != nil {
				return err
			}
			if delivered++; meta.Sequence.Consumer != delivered {
				return errors.New("a message was lost while it was read")
			}
			if read = meta.Sequence.Stream; matches(msg.Data()) {
				if err := deleted(ctx, s, read, s.SecureDeleteMsg(ctx, read)); err != nil &&
					!errors.Is(err, jetstream.ErrMsgNotFound) {
					return err
				}
			}
		}
		if err := errors.Join(batch.Error(), ctx.Err()); err != nil {
			return err
		}
		if delivered == before { // the last messages are deleted, or the answer was lost
			info, err := c.Info(ctx)
			if err == nil && info.Delivered.Consumer != delivered {
				err = errors.New("a message was lost while it was read")
			}
			if err != nil || info.NumPending == 0 {
				return err
			}
		}
	}
	return nil
}
