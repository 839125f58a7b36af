package bench

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// ingestProcessor compares how fast the mesh and a general stream processor store alerts. The stream processor suffices
// for users who need only the rows. Each of the two is a separate process, so that its processor time and memory can be
// measured.
var ingestProcessor = Workload{
	Name: "ingest-processor", Unit: alerts, Goals: []Goal{atLeast(1000), memoryAtMost(256)},
	Does: "as ingest, with all functions of the secondary in one process; CPU and memory are those of that process",
	Baseline: "a general stream processor (the engine of Redpanda Connect, tuned) from the same stream into a table of " +
		"16 columns and 3 indexes; CPU and memory are those of that process",
	prepare: processorTarget{processorConfig, createProcessed, checkProcessed}.prepare,
}

// ingestIndexed is like [ingestProcessor], but PostgreSQL has the same work for both.
var ingestIndexed = Workload{
	Name: "ingest-indexed", Unit: alerts, Goals: ingestProcessor.Goals,
	Does: "as ingest-processor",
	Baseline: "the same stream processor into the tables of a site, alerts and search marks, with all their indexes; " +
		"it verifies no signatures and writes no events",
	prepare: processorTarget{indexedProcessorConfig, "TRUNCATE " + strings.Join(alertTables, ", "), checkIndexed}.prepare,
}

// processorTarget describes the tables that the stream processor fills.
type processorTarget struct {
	config string                                              // of the processor
	reset  string                                              // SQL that leaves the tables empty
	check  func(ctx context.Context, db database, n int) error // fails unless the tables contain n alerts
}

// indexedProcessorConfig is the configuration with which the stream processor fills the tables of a site.
//
//go:embed processor-indexed.yaml
var indexedProcessorConfig string

// processorConfig is the configuration of the stream processor.
//
//go:embed processor.yaml
var processorConfig string

// createProcessed is the SQL that creates the table of the stream processor and empties it.
const createProcessed = `CREATE TABLE IF NOT EXISTS processed (
	id text PRIMARY KEY, version integer NOT NULL, title text NOT NULL, description text NOT NULL, severity text NOT NULL,
	tlp text NOT NULL, status text NOT NULL, source text NOT NULL, asset_type text NOT NULL, affected_assets text NOT NULL,
	iocs text NOT NULL, mitre_techniques text NOT NULL, dedup_hash text NOT NULL UNIQUE, created_at timestamptz NOT NULL,
	origin_site text NOT NULL, origin_alert_id text NOT NULL);
CREATE INDEX IF NOT EXISTS processed_created ON processed (created_at, id);
TRUNCATE processed`

// processor is the name of the program and of its consumer.
const processor = "processor"

func (t processorTarget) prepare(ctx context.Context, b *testbed) (s sides, err error) {
	if err := b.startPostgres(ctx); err != nil {
		return s, err
	}
	dsn, err := b.createDatabase(ctx, "processor_leaf")
	if err != nil {
		return s, err
	}
	d, err := b.deploy(ctx, 2, map[federation.SiteID]string{secondary: dsn},
		"FEDERATION_RECONCILE_INTERVAL_SECONDS=3600", "FEDERATION_DELIVERY_STALLED_AFTER_SECONDS=3600")
	s.end = d.close
	if err != nil {
		return s, err
	}
	program, err := b.buildProgram(ctx, processor)
	if err != nil && !errors.As(err, &s.missing) {
		return s, err
	}
	n := b.scaled(waitingAlerts)
	s.own = func(ctx context.Context) (Sample, error) { return d.ingest(ctx, dsn, n) }
	s.baseline = func(ctx context.Context) (Sample, error) { return d.ingestWithProcessor(ctx, program, t, n) }
	return s, nil
}

// ingest measures how fast the functions of the secondary store n alerts.
func (d *deployment) ingest(ctx context.Context, dsn string, n int) (s Sample, err error) {
	err = withConnection(ctx, dsn, func(db *pgx.Conn) error {
		if err := deleteAlerts(ctx, db); err != nil {
			return err
		}
		f, err := newFeed(ctx, primary, d.sites[0].bus.Conn(), d.sites[0].identityDir(), subject.AlertConsumer(secondary))
		if err != nil {
			return err
		}
		if s, err = d.measureProcess(ctx, f, d.sites[1].functions, n); err != nil {
			return err
		}
		return checkStored(ctx, db, primary, n)
	})
	return s, err
}

// ingestWithProcessor measures how fast the stream processor stores n alerts.
func (d *deployment) ingestWithProcessor(
	ctx context.Context, program string, t processorTarget, n int,
) (s Sample, err error) {
	db := d.testbed.baselineDB
	if _, err := db.Exec(ctx, t.reset); err != nil {
		return s, fmt.Errorf("preparing the tables of the processor: %w", err)
	}
	f, err := newFeed(ctx, primary, d.sites[0].bus.Conn(), d.sites[0].identityDir(), processor)
	if err != nil {
		return s, err
	}
	if _, err := f.stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: processor, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 4000,
	}); err != nil {
		return s, fmt.Errorf("creating a consumer: %w", err)
	}
	defer func() { err = errors.Join(err, f.stream.DeleteConsumer(context.WithoutCancel(ctx), processor)) }()
	// The secondary must not store the same alerts meanwhile.
	if err := errors.Join(f.pause(ctx, subject.AlertConsumer(secondary)), f.pause(ctx, processor)); err != nil {
		return s, err
	}
	config := filepath.Join(d.dir, "processor.yaml")
	if err := os.WriteFile(config, []byte(t.config), 0o600); err != nil {
		return s, fmt.Errorf("writing the configuration of the processor: %w", err)
	}
	p, err := startProcess(ctx, []string{
		"GOGC=400", "NATS_URL=" + d.sites[1].addresses.Client, "DOMAIN=" + subject.Domain(primary),
		"STREAM=" + subject.AlertStream(primary), "DURABLE=" + processor, "DSN=" + db.Config().ConnString(),
	}, program, config)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, p.stop()) }()
	if err := f.waitForPull(ctx); err != nil {
		return s, errors.Join(err, p.stderrError())
	}
	if s, err = d.measureProcess(ctx, f, p, n); err != nil {
		return s, errors.Join(err, p.stderrError())
	}
	return s, t.check(ctx, db, n)
}

func checkProcessed(ctx context.Context, db database, n int) error {
	var found int
	if err := db.QueryRow(ctx, "SELECT count(*) FROM processed").Scan(&found); err != nil || found != n {
		return errors.Join(err, fmt.Errorf("%d rows are stored, want %d", found, n))
	}
	return nil
}

// checkIndexed returns an error unless the database has n alerts with the search marks that a site would store.
func checkIndexed(ctx context.Context, db database, n int) error {
	var values, keys []string
	err := db.QueryRow(ctx, "SELECT array_agg(value), array_agg(key) FROM alert_marks").Scan(&values, &keys)
	a := newAlert(federation.High)
	if want := n * (len(a.IOCs.Items) + len(a.AffectedAssets) + len(a.MitreTechniques)); err != nil || len(keys) != want {
		return errors.Join(err, fmt.Errorf("%d search marks are stored, want %d", len(keys), want))
	}
	for i, v := range values {
		if keys[i] != match.Key(v) {
			return fmt.Errorf("the search mark %q has the key %q, want %q", v, keys[i], match.Key(v))
		}
	}
	return checkStored(ctx, db, primary, n)
}

// measureProcess measures how fast a process stores the n alerts of a feed, and the processor time and the peak memory
// of this process.
func (d *deployment) measureProcess(ctx context.Context, f feed, p *process, n int) (s Sample, err error) {
	resetPeakMemory(p.id())
	postgresBefore := d.testbed.postgresCPUTime()
	var failed error
	s, err = f.measure(ctx, n, func() time.Duration {
		t, err := p.cpuTime()
		failed = errors.Join(failed, err)
		return t
	})
	s.Memory = peakMemory(p.id())
	postgres := d.testbed.postgresCPUTime() - postgresBefore
	s.More = map[string]float64{"an alert in PostgreSQL (µs)": microsecondsPerItem(postgres, n)}
	return s, errors.Join(err, failed)
}
