// Package streamscan reads the stored messages of a JetStream stream once, without missing any.
package streamscan

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Visitor handles one message. It returns false to end the scan.
type Visitor func(msg jetstream.Msg, meta *jetstream.MsgMetadata) (more bool, err error)

var errLost = errors.New("a message was lost while it was read")

// Each calls visit for the messages that config selects, oldest first. It uses a temporary consumer, and requests
// pageSize messages at once. Without an error, either visit has ended the scan or no message is left.
func Each(ctx context.Context, s jetstream.Stream, config jetstream.ConsumerConfig, pageSize int,
	visit Visitor) error {
	for {
		err := scan(ctx, s, config, pageSize, func(msg jetstream.Msg, meta *jetstream.MsgMetadata) (bool, error) {
			config.DeliverPolicy = jetstream.DeliverByStartSequencePolicy
			config.OptStartSeq, config.OptStartTime = meta.Sequence.Stream+1, nil
			return visit(msg, meta)
		})
		if !errors.Is(err, errLost) {
			return err
		}
	}
}

// scan is [Each] with one consumer. It returns errLost if a busy server has answered a fetch too late.
func scan(ctx context.Context, s jetstream.Stream, config jetstream.ConsumerConfig, pageSize int, visit Visitor) error {
	config.AckPolicy, config.MemoryStorage, config.InactiveThreshold = jetstream.AckNonePolicy, true, time.Minute
	c, err := s.CreateConsumer(ctx, config)
	if err != nil {
		return err
	}
	// If this fails, the server deletes the consumer after a minute.
	defer func() { _ = s.DeleteConsumer(context.WithoutCancel(ctx), c.CachedInfo().Name) }()
	for delivered := uint64(0); ; {
		batch, err := c.FetchNoWait(pageSize)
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
				return errLost
			}
			if more, err := visit(msg, meta); err != nil || !more {
				return err
			}
		}
		if err := errors.Join(batch.Error(), ctx.Err()); err != nil {
			return err
		}
		// A fetch also ends without an error if the server is silent for a second.
		if delivered == before {
			info, err := c.Info(ctx)
			if err == nil && info.Delivered.Consumer != delivered {
				err = errLost
			}
			if err != nil || info.NumPending == 0 {
				return err
			}
		}
	}
}
