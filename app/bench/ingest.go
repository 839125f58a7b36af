package bench

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

var ingest = Workload{
	Name: "ingest", Unit: alerts, Goals: []Goal{atLeast(1000)},
	Does: "100,000 alerts of 1 KB that wait in the stream of the primary are stored at the secondary, " +
		"each acknowledged after its commit",
	Baseline: "the same rows by COPY into a temporary table and INSERT … SELECT … ON CONFLICT, on two connections",
	prepare:  prepareIngest(primary, secondary),
}

var ingestHub = Workload{
	Name: "ingest-hub", Unit: alerts, Goals: []Goal{atLeast(1000)},
	Does:     "as ingest, from the secondary to the primary, which also stores each signed message",
	Baseline: "as ingest",
	prepare:  prepareIngest(secondary, primary),
}

func prepareIngest(from, to federation.SiteID) func(context.Context, *testbed) (sides, error) {
	return func(ctx context.Context, b *testbed) (sides, error) {
		p, err := b.startPair(ctx, pairOptions{})
		n := b.scaled(waitingAlerts)
		return sides{
			own:      func(ctx context.Context) (Sample, error) { return b.ingest(ctx, p, from, to, n) },
			baseline: func(ctx context.Context) (Sample, error) { return b.copyAlerts(ctx, n) },
		}, err
	}
}

const (
	waitingAlerts = 100_000
	copyBatchSize = 1000 // rows per transaction of the baseline
)

// ingest measures how fast one site of a pair stores n alerts from the stream of the other.
func (b *testbed) ingest(ctx context.Context, p *sitePair, from, to federation.SiteID, n int) (Sample, error) {
	if err := deleteAlerts(ctx, p.db[to]); err != nil {
		return Sample{}, err
	}
	origin := p.Sites[0]
	if from == secondary {
		origin = p.Sites[1]
	}
	f, err := newFeed(ctx, from, p.conn[from], origin.Settings.IdentityDir, subject.AlertConsumer(to))
	if err != nil {
		return Sample{}, err
	}
	s, err := f.measure(ctx, n, b.cpuTime)
	if err != nil {
		return s, err
	}
	return s, checkStored(ctx, p.db[to], from, n)
}

// copyAlerts measures how fast PostgreSQL stores n rows. Creating the rows is not measured.
func (b *testbed) copyAlerts(ctx context.Context, n int) (Sample, error) {
	if err := deleteAlerts(ctx, b.baselineDB); err != nil {
		return Sample{}, err
	}
	now := time.Now()
	rows := make([][]any, n)
	for i := range rows {
		row, err := alertRow(sharedAlert(primary, now), now)
		if err != nil {
			return Sample{}, err
		}
		rows[i] = row
	}
	batches := (n + copyBatchSize - 1) / copyBatchSize
	before := b.cpuTime()
	s, err := load(ctx, 2, batches, func(ctx context.Context, i int) error {
		return b.copyBatch(ctx, rows[i*copyBatchSize:min((i+1)*copyBatchSize, n)])
	})
	return Sample{Value: s.Value * float64(n) / float64(batches), CPU: microsecondsPerItem(b.cpuTime()-before, n)}, err
}

func (b *testbed) copyBatch(ctx context.Context, rows [][]any) error {
	return pgx.BeginFunc(ctx, b.baselineDB, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx,
			"CREATE TEMPORARY TABLE IF NOT EXISTS batch (LIKE alerts INCLUDING DEFAULTS) ON COMMIT DELETE ROWS")
		if err != nil {
			return err
		}
		if _, err := tx.CopyFrom(ctx, pgx.Identifier{"batch"}, alertColumns, pgx.CopyFromRows(rows)); err != nil {
			return err
		}
		_, err = tx.Exec(ctx, "INSERT INTO alerts SELECT * FROM batch ON CONFLICT (dedup_hash) DO NOTHING")
		return err
	})
}
