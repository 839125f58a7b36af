package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

var endToEnds = []Workload{
	endToEnd("endtoend", "one alert at a time", 500, 0),
	endToEnd("endtoend-500", "500 alerts per second", 5000, 500),
}

// endToEnd returns the workload that raises n alerts at a rate per second, or one after the other if the rate is 0.
func endToEnd(name, load string, n int, rate float64) Workload {
	return Workload{
		Name: name, Unit: milliseconds, Goals: []Goal{atMost(1000)},
		Does:     "from the POST at the secondary until the primary acknowledges the alert after its commit, " + load,
		Baseline: "the necessary steps one after the other: commit, publish with confirmation, leafnode hop, commit",
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			p, err := b.startPair(ctx, pairOptions{})
			if err != nil {
				return sides{}, err
			}
			w, err := p.watchAcks()
			if err != nil {
				return sides{}, err
			}
			steps, end, err := b.prepareSteps(ctx, p)
			return sides{
				own: func(ctx context.Context) (Sample, error) {
					if rate == 0 {
						return w.raiseSequentially(ctx, b.scaled(n))
					}
					return w.raiseAtRate(ctx, rate, b.scaled(n))
				},
				baseline: steps,
				end:      func() error { return errors.Join(end(), w.sub.Unsubscribe()) },
			}, err
		},
	}
}

// ackWatcher records when the primary acknowledges the alerts of the secondary. The primary does this after it has
// committed them. Recording acknowledgements hardly slows down the primary, unlike a trigger in its database.
type ackWatcher struct {
	pair  *sitePair
	sub   *nats.Subscription
	acked chan struct{} // has one value per acknowledged alert

	mu    sync.Mutex
	times map[uint64]time.Time // by sequence in the stream of the secondary
}

// maxUnread is the capacity of ackWatcher.acked. It exceeds the number of alerts in a round.
const maxUnread = 1 << 20

func (p *sitePair) watchAcks() (*ackWatcher, error) {
	w := &ackWatcher{pair: p, acked: make(chan struct{}, maxUnread), times: map[uint64]time.Time{}}
	var err error
	w.sub, err = p.conn[primary].Subscribe("$JS.ACK."+subject.AlertStream(secondary)+".>", func(msg *nats.Msg) {
		w.record(msg, time.Now())
	})
	if err == nil {
		err = p.conn[primary].Flush()
	}
	if err != nil {
		return nil, fmt.Errorf("subscribing to the acknowledgements of the primary: %w", err)
	}
	return w, nil
}

// record stores the time of the first acknowledgement of a message.
func (w *ackWatcher) record(msg *nats.Msg, at time.Time) {
	// The subject ends with deliveries, stream sequence, consumer sequence, time and pending messages.
	tokens := strings.Split(msg.Subject, ".")
	sequence, err := strconv.ParseUint(tokens[len(tokens)-4], 10, 64)
	if err != nil || string(msg.Data) != "+ACK" {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, duplicate := w.times[sequence]; !duplicate {
		w.times[sequence] = at
		w.acked <- struct{}{}
	}
}

// raisedAlert is an alert of the secondary and the time from which its latency is measured.
type raisedAlert struct {
	id   string
	from time.Time
}

func (w *ackWatcher) raise(ctx context.Context, from time.Time) (raisedAlert, error) {
	id, err := raise(ctx, w.pair.client, w.pair.Sites[1].API, federation.High)
	return raisedAlert{id, from}, err
}

// raiseSequentially raises n alerts one after the other. It waits until the primary has stored an alert before it
// raises the next one.
func (w *ackWatcher) raiseSequentially(ctx context.Context, n int) (Sample, error) {
	all := make([]raisedAlert, n)
	for i := range all {
		var err error
		if all[i], err = w.raise(ctx, time.Now()); err != nil {
			return Sample{}, err
		}
		if err := w.waitForAck(ctx); err != nil {
			return Sample{}, err
		}
	}
	return w.latencies(ctx, all)
}

// raiseAtRate raises n alerts at a rate per second, whether or not earlier ones have been stored. The latency of each
// alert counts from its scheduled time.
func (w *ackWatcher) raiseAtRate(ctx context.Context, rate float64, n int) (Sample, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	all := make([]raisedAlert, n)
	var wg sync.WaitGroup
	started := time.Now()
	for i := range all {
		at := started.Add(time.Duration(float64(i) / rate * float64(time.Second)))
		if backoff.Sleep(ctx, time.Until(at)) != nil {
			break
		}
		wg.Go(func() {
			var err error
			if all[i], err = w.raise(ctx, at); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return Sample{}, err
	}
	return w.latencies(ctx, all)
}

// waitForAck waits until one more alert is acknowledged.
func (w *ackWatcher) waitForAck(ctx context.Context) error {
	timeout := errors.New("the primary has not stored an alert after a minute")
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, timeout)
	defer cancel()
	select {
	case <-w.acked:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// ackTime waits until the message with this sequence is acknowledged and returns the time. Counting acknowledgements is
// not enough, because an alert that is published twice is acknowledged twice.
func (w *ackWatcher) ackTime(ctx context.Context, sequence uint64) (time.Time, error) {
	for {
		w.mu.Lock()
		at, ok := w.times[sequence]
		w.mu.Unlock()
		if ok {
			return at, nil
		}
		if err := w.waitForAck(ctx); err != nil {
			return at, err
		}
	}
}

// latencies waits until all alerts are stored at the primary, and returns the median and the 99th percentile of their
// latencies.
func (w *ackWatcher) latencies(ctx context.Context, all []raisedAlert) (Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	sequences, err := w.sequences(ctx, len(all))
	if err != nil {
		return Sample{}, fmt.Errorf("reading the sequences of the published alerts: %w", err)
	}
	durations := make([]time.Duration, len(all))
	for i, a := range all {
		sequence, ok := sequences[a.id]
		if !ok {
			return Sample{}, fmt.Errorf("the secondary has no sequence for the alert %s", a.id)
		}
		at, err := w.ackTime(ctx, sequence)
		if err != nil {
			return Sample{}, fmt.Errorf("waiting for the alert %s: %w", a.id, err)
		}
		durations[i] = at.Sub(a.from)
	}
	return latencySample(durations), nil
}

// sequences returns the stream sequences of the newest n alerts of the secondary. The key is the ID of the alert. The
// site stores a sequence when it deletes the alert from the outbox, so the function waits until the outbox is empty.
func (w *ackWatcher) sequences(ctx context.Context, n int) (map[string]uint64, error) {
	db := w.pair.db[secondary]
	if err := waitForOutbox(ctx, db, 5*time.Millisecond); err != nil {
		return nil, err
	}
	rows, err := db.QueryContext(ctx,
		"SELECT alert_id, sequence FROM published_alerts ORDER BY published_at DESC, sequence DESC LIMIT $1", n)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports a failure
	sequences := make(map[string]uint64, n)
	for rows.Next() {
		var id string
		var sequence uint64
		if err := rows.Scan(&id, &sequence); err != nil {
			return nil, err
		}
		sequences[id] = sequence
	}
	return sequences, rows.Err()
}

// prepareSteps prepares a baseline that does the same steps without a site: an insert, a message to JetStream, one
// crossing of the leafnode connection and a second insert.
func (b *testbed) prepareSteps(ctx context.Context, p *sitePair) (
	run func(context.Context) (Sample, error), end func() error, err error,
) {
	const stream, published, hop = "BENCH", "bench.published", "bench.hop"
	end = func() error { return nil }
	js, err := jetstream.New(p.conn[secondary])
	if err != nil {
		return nil, end, fmt.Errorf("opening JetStream: %w", err)
	}
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: stream, Subjects: []string{published}, MaxBytes: 64 << 20,
	}); err != nil {
		return nil, end, fmt.Errorf("creating a stream: %w", err)
	}
	sub, err := p.conn[primary].Subscribe(hop, func(msg *nats.Msg) { _ = msg.Respond(nil) }) // else the request times out
	end = func() error {
		var err error
		if sub != nil {
			err = sub.Unsubscribe()
		}
		return errors.Join(err, js.DeleteStream(context.Background(), stream))
	}
	if err != nil {
		return nil, end, fmt.Errorf("subscribing: %w", err)
	}
	if err := p.waitForSubject(ctx, hop); err != nil {
		return nil, end, err
	}
	payloads, err := encodedAlerts(primary, 1)
	if err != nil {
		return nil, end, err
	}
	return func(ctx context.Context) (Sample, error) {
		durations := make([]time.Duration, b.scaled(500))
		for i := range durations {
			started := time.Now()
			if err := b.insertOne(ctx); err != nil {
				return Sample{}, err
			}
			if _, err := js.Publish(ctx, published, payloads[0]); err != nil {
				return Sample{}, fmt.Errorf("publishing: %w", err)
			}
			requested := time.Now()
			if _, err := p.conn[secondary].RequestWithContext(ctx, hop, payloads[0]); err != nil {
				return Sample{}, fmt.Errorf("sending a request over the leafnode: %w", err)
			}
			response := time.Since(requested) / 2 // an alert crosses the leafnode only once
			if err := b.insertOne(ctx); err != nil {
				return Sample{}, err
			}
			durations[i] = time.Since(started) - response
		}
		return latencySample(durations), nil
	}, end, nil
}
