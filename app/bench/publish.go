package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

var publish = Workload{
	Name: "publish", Unit: alerts, Goals: []Goal{atLeast(1000)},
	Does: "20,000 shared alerts of 1 KB get from the outbox of a site into its stream, " +
		"where the NATS server syncs each write before it confirms it",
	Baseline: "the same messages, already signed, in atomic batches of 500 to the same server, one batch after the other",
	prepare:  preparePublish,
}

const outboxAlerts = 20_000

func preparePublish(ctx context.Context, b *testbed) (sides, error) {
	p, err := b.startPair(ctx, pairOptions{syncAlways: true})
	if err != nil {
		return sides{}, err
	}
	const stream, subj = "BENCH_PUBLISH", "bench.publish"
	js, err := jetstream.New(p.conn[primary])
	if err != nil {
		return sides{}, fmt.Errorf("opening JetStream: %w", err)
	}
	key, err := identity.Open(p.Sites[0].Settings.IdentityDir)
	if err != nil {
		return sides{}, err
	}
	if _, err := js.CreateStream(ctx, jetstream.StreamConfig{
		Name: stream, Subjects: []string{subj}, Duplicates: 10 * time.Minute, AllowAtomicPublish: true,
	}); err != nil {
		return sides{}, fmt.Errorf("creating a stream: %w", err)
	}
	n := b.scaled(outboxAlerts)
	return sides{
		own: func(ctx context.Context) (Sample, error) { return b.publishOutbox(ctx, p, js, n) },
		baseline: func(ctx context.Context) (Sample, error) {
			if err := purge(ctx, js, stream); err != nil {
				return Sample{}, err
			}
			return b.publishBatches(ctx, p.conn[primary], key, subj, n)
		},
		end: func() error { return js.DeleteStream(context.Background(), stream) },
	}, nil
}

// publishOutbox stores n alerts in the outbox of the primary and measures how fast the site publishes them. The
// severity of these alerts is too low for the gate, so no peer pulls them.
func (b *testbed) publishOutbox(ctx context.Context, p *sitePair, js jetstream.JetStream, n int) (Sample, error) {
	db := p.db[primary]
	if err := purge(ctx, js, subject.AlertStream(primary)); err != nil {
		return Sample{}, err
	}
	if err := emptyTables(ctx, db, "published_alerts"); err != nil {
		return Sample{}, err
	}
	if err := fillOutbox(ctx, db, n); err != nil {
		return Sample{}, fmt.Errorf("filling the outbox: %w", err)
	}
	before, started := b.cpuTime(), time.Now()
	if err := p.conn[primary].Publish(subject.Nudge(primary, ask.AlertRelay), nil); err != nil {
		return Sample{}, fmt.Errorf("waking alertrelay: %w", err)
	}
	if err := b.settle(ctx); err != nil {
		return Sample{}, err
	}
	s := Sample{Value: float64(n) / time.Since(started).Seconds(), CPU: microsecondsPerItem(b.cpuTime()-before, n)}
	return s, checkMessages(ctx, js, subject.AlertStream(primary), n)
}

// fillOutbox adds n alerts to the outbox of the primary in one transaction.
func fillOutbox(ctx context.Context, db siteDB, n int) error {
	payloads, err := encodedAlerts(primary, n)
	if err != nil {
		return err
	}
	now := "now()"
	if db.isSQLite {
		now = strconv.FormatInt(time.Now().UnixMicro(), 10)
	}
	insert := "INSERT INTO outbox (subject, msg_id, priority, alert_id, payload, queued_at) " +
		"VALUES ($1, $2, $3, $4, $5, " + now + ")"
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	for _, payload := range payloads {
		id, severity := uuid.New().String(), federation.Medium
		if _, err := tx.ExecContext(ctx, insert,
			subject.Alert(severity), federation.SharedMsgID(primary, id, 1), severity.Rank(), id, payload); err != nil {
			return errors.Join(err, tx.Rollback())
		}
	}
	return tx.Commit()
}

// publishBatches measures how fast n alerts get into a stream. Creating and signing them is not measured.
func (b *testbed) publishBatches(
	ctx context.Context, nc *nats.Conn, key *identity.Identity, subj string, n int,
) (Sample, error) {
	payloads, err := encodedAlerts(primary, n)
	if err != nil {
		return Sample{}, err
	}
	msgs := make([]*nats.Msg, n)
	for i, payload := range payloads {
		msgs[i] = &nats.Msg{Subject: subj, Data: payload, Header: nats.Header{jetstream.MsgIDHeader: {uuid.New().String()}}}
	}
	for batch := range slices.Chunk(msgs, publishBatchSize) {
		function.SignMessages(key, primary, batch)
	}
	before, started := b.cpuTime(), time.Now()
	for batch := range slices.Chunk(msgs, publishBatchSize) {
		if err := publishBatch(ctx, nc, batch); err != nil {
			return Sample{}, err
		}
	}
	return Sample{Value: float64(n) / time.Since(started).Seconds(), CPU: microsecondsPerItem(b.cpuTime()-before, n)}, nil
}

// publishBatch publishes messages as one atomic batch.
func publishBatch(ctx context.Context, nc *nats.Conn, msgs []*nats.Msg) error {
	id := uuid.New().String()
	for i, msg := range msgs {
		msg.Header.Set("Nats-Batch-Id", id)
		msg.Header.Set("Nats-Batch-Sequence", strconv.Itoa(i+1))
		if i < len(msgs)-1 {
			if err := nc.PublishMsg(msg); err != nil {
				return fmt.Errorf("publishing: %w", err)
			}
			continue
		}
		msg.Header.Set("Nats-Batch-Commit", "1")
		response, err := nc.RequestMsgWithContext(ctx, msg)
		if err != nil {
			return fmt.Errorf("publishing: %w", err)
		}
		if !strings.Contains(string(response.Data), `"seq"`) {
			return fmt.Errorf("the stream rejected a batch: %s", response.Data)
		}
	}
	return nil
}

// purge deletes all messages of a stream.
func purge(ctx context.Context, js jetstream.JetStream, name string) error {
	s, err := js.Stream(ctx, name)
	if err == nil {
		err = s.Purge(ctx)
	}
	if err != nil {
		return fmt.Errorf("emptying the stream %s: %w", name, err)
	}
	return nil
}

// checkMessages returns an error unless the stream has exactly n messages.
func checkMessages(ctx context.Context, js jetstream.JetStream, name string, n int) error {
	s, err := js.Stream(ctx, name)
	if err != nil {
		return fmt.Errorf("reading the state of the stream %s: %w", name, err)
	}
	if got := s.CachedInfo().State.Msgs; got != uint64(n) {
		return fmt.Errorf("the stream %s has %d messages, want %d", name, got, n)
	}
	return nil
}
