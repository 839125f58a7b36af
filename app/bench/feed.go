package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	publishBatchSize = 500         // alerts that a busy site signs and publishes together
	stallTimeout     = time.Minute // maximum time between two acknowledgements
)

// feed publishes alerts to the stream of their origin and measures how fast a durable consumer gets them.
type feed struct {
	origin   federation.SiteID
	key      *identity.Identity // signing key of the origin
	js       jetstream.JetStream
	stream   jetstream.Stream
	consumer string
	// remaining returns how many of the alerts have not reached their destination. If it is nil, measure counts the
	// alerts that the consumer has not acknowledged.
	remaining func(context.Context) (int, error)
}

func newFeed(
	ctx context.Context, origin federation.SiteID, nc *nats.Conn, identityDir, consumer string,
) (f feed, err error) {
	f.origin, f.consumer = origin, consumer
	if f.js, err = jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(4000)); err != nil {
		return f, fmt.Errorf("opening JetStream: %w", err)
	}
	if f.stream, err = f.js.Stream(ctx, subject.AlertStream(origin)); err != nil {
		return f, fmt.Errorf("opening the stream: %w", err)
	}
	f.key, err = identity.Open(identityDir)
	return f, err
}

// pause empties the stream and pauses a consumer. If the consumer does not exist yet, pause waits for it, because the
// origin creates it shortly after a peer appears.
func (f feed) pause(ctx context.Context, consumer string) error {
	if err := f.stream.Purge(ctx); err != nil {
		return fmt.Errorf("emptying the stream: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		_, err := f.stream.PauseConsumer(ctx, consumer, time.Now().Add(time.Hour))
		if errors.Is(err, jetstream.ErrConsumerNotFound) && backoff.Sleep(ctx, 20*time.Millisecond) == nil {
			continue
		}
		if err != nil {
			return fmt.Errorf("pausing the consumer %s: %w", consumer, err)
		}
		return nil
	}
}

// unacknowledged returns the number of messages without an acknowledgement, including those not yet delivered.
func (f feed) unacknowledged(ctx context.Context) (int, error) {
	c, err := f.stream.Consumer(ctx, f.consumer)
	if err != nil {
		return 0, fmt.Errorf("reading the state of the consumer %s: %w", f.consumer, err)
	}
	return int(c.CachedInfo().NumPending) + c.CachedInfo().NumAckPending, nil
}

// measure publishes n alerts while the consumer is paused. Then it resumes the consumer and measures the time until no
// alert remains. The function cpuTime returns the processor time to measure.
func (f feed) measure(ctx context.Context, n int, cpuTime func() time.Duration) (Sample, error) {
	if err := f.pause(ctx, f.consumer); err != nil {
		return Sample{}, err
	}
	// The last alert follows later: only a new message wakes a consumer after a pause.
	if err := f.publish(ctx, n-1); err != nil {
		return Sample{}, err
	}
	if err := f.waitUntilPending(ctx, n-1); err != nil {
		return Sample{}, err
	}
	before, started := cpuTime(), time.Now()
	if _, err := f.stream.ResumeConsumer(ctx, f.consumer); err != nil {
		return Sample{}, fmt.Errorf("resuming the consumer %s: %w", f.consumer, err)
	}
	if err := f.publish(ctx, 1); err != nil {
		return Sample{}, err
	}
	if err := f.waitUntilDone(ctx, n); err != nil {
		return Sample{}, err
	}
	elapsed := time.Since(started)
	return Sample{Value: float64(n) / elapsed.Seconds(), CPU: microsecondsPerItem(cpuTime()-before, n)}, nil
}

// waitUntilPending waits until the consumer reports n pending messages. The consumer reports them shortly after the
// stream has confirmed them.
func (f feed) waitUntilPending(ctx context.Context, n int) error {
	for deadline := time.Now().Add(10 * time.Second); ; {
		waiting, err := f.unacknowledged(ctx)
		if err == nil && waiting == n {
			return nil
		}
		if err != nil || time.Now().After(deadline) {
			return errors.Join(err, fmt.Errorf("%d alerts wait in the stream, want %d", waiting, n))
		}
		if err := backoff.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// waitUntilDone waits until none of n alerts remains. It fails if the number of remaining alerts does not change for
// stallTimeout.
func (f feed) waitUntilDone(ctx context.Context, n int) error {
	remaining := f.remaining
	if remaining == nil {
		remaining = f.unacknowledged
	}
	for last, changed := n, time.Now(); ; {
		waiting, err := remaining(ctx)
		if err != nil {
			return err
		}
		if waiting <= 0 {
			return nil
		}
		if waiting != last {
			last, changed = waiting, time.Now()
		}
		if time.Since(changed) > stallTimeout {
			return fmt.Errorf("%d of %d alerts remain, and none was acknowledged for %s", waiting, n, stallTimeout)
		}
		if err := backoff.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// publish signs n alerts with the key of the origin and publishes them.
func (f feed) publish(ctx context.Context, n int) error {
	payloads, err := encodedAlerts(f.origin, n)
	if err != nil {
		return err
	}
	msgs := make([]*nats.Msg, n)
	for i, p := range payloads {
		msgs[i] = &nats.Msg{Subject: subject.Alert(federation.High), Data: p}
	}
	for batch := range slices.Chunk(msgs, publishBatchSize) {
		function.SignMessages(f.key, f.origin, batch)
	}
	acks := make([]jetstream.PubAckFuture, n)
	for i, msg := range msgs {
		if acks[i], err = f.js.PublishMsgAsync(msg, jetstream.WithStallWait(10*time.Second)); err != nil {
			return fmt.Errorf("publishing alerts: %w", err)
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return fmt.Errorf("publishing alerts: %w", err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// waitForPull waits until a pull request is pending on the consumer.
func (f feed) waitForPull(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err := waitFor(ctx, 20*time.Millisecond, func() error {
		c, err := f.stream.Consumer(ctx, f.consumer)
		if err == nil && c.CachedInfo().NumWaiting == 0 {
			err = errors.New("no pull request is pending")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("waiting for a pull from the consumer %s: %w", f.consumer, err)
	}
	return nil
}
