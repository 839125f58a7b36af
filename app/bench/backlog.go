package bench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var backlogs = []Workload{
	backlog("backlog", "a link with 40 ms round trip", 0),
	backlog("backlog-100mbit", "a link with 40 ms round trip and 100 Mbit/s", 100),
}

// backlog returns the workload that transfers a backlog over a link. mbit is the rate of the link in Mbit/s; 0 means no
// limit.
func backlog(name, link string, mbit int) Workload {
	return Workload{
		Name: name, Unit: alerts, Goals: []Goal{atLeast(1667)}, // 100,000 alerts within a minute
		Does:     "100,000 alerts that wait behind " + link + " are stored and acknowledged",
		Baseline: "the same number of messages of that size over the same leafnode by core NATS, without storing them",
		prepare:  func(ctx context.Context, b *testbed) (sides, error) { return b.prepareBacklog(ctx, mbit) },
	}
}

const (
	roundTrip   = 40 * time.Millisecond
	bulkSubject = "bench.bulk"
	// maxInTransit is the highest number of messages that the baseline has in transit. A server closes a leafnode
	// connection that has too much unsent data.
	maxInTransit = 20_000
)

func (b *testbed) prepareBacklog(ctx context.Context, mbit int) (sides, error) {
	p, err := b.startPair(ctx, pairOptions{proxied: true})
	if err != nil {
		return sides{}, err
	}
	n := b.scaled(waitingAlerts)
	payloads, err := encodedAlerts(primary, n)
	if err != nil {
		return sides{}, err
	}
	limitRate := func(bytesPerSecond int) error {
		return p.Lines.LimitRate(federation.LinkID(primary, secondary), bytesPerSecond)
	}
	return sides{
		own:      func(ctx context.Context) (Sample, error) { return b.ingest(ctx, p, primary, secondary, n) },
		baseline: func(ctx context.Context) (Sample, error) { return p.sendBulk(ctx, payloads) },
		end:      func() error { return limitRate(0) },
	}, errors.Join(p.setRoundTrip(ctx, roundTrip), limitRate(mbit*1_000_000/8))
}

// sendBulk publishes messages at the primary and measures how fast they arrive at the secondary.
func (p *sitePair) sendBulk(ctx context.Context, payloads [][]byte) (Sample, error) {
	var arrived atomic.Int64
	sub, err := p.conn[secondary].Subscribe(bulkSubject, func(*nats.Msg) { arrived.Add(1) })
	if err != nil {
		return Sample{}, fmt.Errorf("subscribing: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails if the connection is closed, which ends the subscription too
	if err := sub.SetPendingLimits(-1, -1); err != nil {
		return Sample{}, fmt.Errorf("subscribing: %w", err)
	}
	waitForArrivals := func(n int64) error {
		for arrived.Load() < n {
			if err := backoff.Sleep(ctx, time.Millisecond); err != nil {
				return fmt.Errorf("%d of %d messages have arrived: %w", arrived.Load(), len(payloads), err)
			}
		}
		return nil
	}
	// The server of the primary drops messages until it knows the subscription.
	for arrived.Load() == 0 {
		if err := p.conn[primary].Publish(bulkSubject, nil); err != nil {
			return Sample{}, fmt.Errorf("publishing: %w", err)
		}
		if err := backoff.Sleep(ctx, 4*roundTrip); err != nil {
			return Sample{}, err
		}
	}
	arrived.Store(0)
	started := time.Now()
	for i, payload := range payloads {
		if i%1000 == 0 {
			if err := waitForArrivals(int64(i - maxInTransit)); err != nil {
				return Sample{}, err
			}
		}
		if err := p.conn[primary].Publish(bulkSubject, payload); err != nil {
			return Sample{}, fmt.Errorf("publishing: %w", err)
		}
	}
	if err := waitForArrivals(int64(len(payloads))); err != nil {
		return Sample{}, err
	}
	return Sample{Value: float64(len(payloads)) / time.Since(started).Seconds(), items: len(payloads)}, nil
}
