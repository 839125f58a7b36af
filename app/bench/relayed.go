package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// ingestRelayed is [ingest] in relay mode: the primary forwards the alerts of one secondary to another.
var ingestRelayed = Workload{
	Name: "ingest-relayed", Unit: alerts, NoGoal: "(each alert is stored twice and published once more)",
	Does: "as ingest, from the stream of one secondary through the primary into the database of another secondary; " +
		"CPU is that of all three sites",
	Baseline: "as ingest",
	prepare:  prepareRelayed,
}

// receiver is the secondary that gets the alerts of the other secondary from the primary.
var receiver = demo.SiteID(2)

func prepareRelayed(ctx context.Context, b *testbed) (s sides, err error) {
	if err := b.startPostgres(ctx); err != nil {
		return s, err
	}
	dsns := map[federation.SiteID]string{}
	for _, id := range []federation.SiteID{primary, secondary, receiver} {
		if dsns[id], err = b.createDatabase(ctx, fmt.Sprintf("relayed_%s", id)); err != nil {
			return s, err
		}
	}
	d, err := b.deploy(ctx, len(dsns), dsns, "FEDERATION_EXCHANGE=hub", "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=1",
		"FEDERATION_RECONCILE_INTERVAL_SECONDS=3600", "FEDERATION_DELIVERY_STALLED_AFTER_SECONDS=3600")
	s.end = d.close
	if err != nil {
		return s, err
	}
	n := b.scaled(waitingAlerts)
	s.own = func(ctx context.Context) (Sample, error) { return d.ingestRelayed(ctx, dsns, n) }
	s.baseline = func(ctx context.Context) (Sample, error) { return b.copyAlerts(ctx, n) }
	return s, d.waitForRelay(ctx)
}

// waitForRelay waits until the primary forwards alerts from one secondary to the other.
func (d *deployment) waitForRelay(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return waitFor(ctx, 50*time.Millisecond, func() error {
		ledger, err := function.Ask(ctx, d.sites[1].bus, secondary, ask.Deliveries, ask.None{})
		if err == nil && !slices.ContainsFunc(ledger.Deliveries, func(l federation.Delivery) bool {
			return l.Peer == receiver && l.PassedBy == primary
		}) {
			err = errors.New("the primary does not forward alerts yet")
		}
		return err
	})
}

// ingestRelayed measures how fast the receiver stores n alerts from the stream of the other secondary.
func (d *deployment) ingestRelayed(
	ctx context.Context, dsns map[federation.SiteID]string, n int,
) (s Sample, err error) {
	for _, id := range []federation.SiteID{primary, receiver} {
		if err := withConnection(ctx, dsns[id], func(db *pgx.Conn) error { return deleteAlerts(ctx, db) }); err != nil {
			return s, err
		}
	}
	f, err := newFeed(ctx, secondary, d.sites[1].bus.Conn(), d.sites[1].identityDir(), subject.AlertConsumer(primary))
	if err != nil {
		return s, err
	}
	forwarded, err := d.sites[0].alertConsumer(ctx, receiver)
	if err != nil {
		return s, err
	}
	before := forwarded.CachedInfo().AckFloor.Consumer
	f.remaining = func(ctx context.Context) (int, error) {
		info, err := forwarded.Info(ctx)
		if err != nil {
			return 0, fmt.Errorf("reading the acknowledgements of %s: %w", receiver, err)
		}
		return n - int(info.AckFloor.Consumer-before), nil
	}
	var usages []cpuTimes
	var failed error
	s, err = f.measure(ctx, n, func() time.Duration {
		usage, err := d.cpuTimes()
		usages, failed = append(usages, usage), errors.Join(failed, err)
		return usage.sum()
	})
	if err := errors.Join(err, failed); err != nil {
		return s, err
	}
	s.More = map[string]float64{}
	for name, t := range usages[len(usages)-1] {
		s.More[fmt.Sprintf("an alert in %s (µs)", name)] = microsecondsPerItem(t-usages[0][name], n)
	}
	return s, withConnection(ctx, dsns[receiver], func(db *pgx.Conn) error { return checkStored(ctx, db, secondary, n) })
}

// alertConsumer returns the consumer from which a peer pulls the alerts of this site that are not critical.
func (s *deployedSite) alertConsumer(ctx context.Context, peer federation.SiteID) (jetstream.Consumer, error) {
	js, err := jetstream.New(s.bus.Conn())
	if err != nil {
		return nil, fmt.Errorf("opening JetStream: %w", err)
	}
	c, err := js.Consumer(ctx, subject.AlertStream(s.ID), subject.AlertConsumer(peer))
	if err != nil {
		return nil, fmt.Errorf("opening the consumer of %s: %w", peer, err)
	}
	return c, nil
}

// cpuTimes has the processor time of each process by name.
type cpuTimes map[string]time.Duration

func (c cpuTimes) sum() (total time.Duration) {
	for _, t := range c {
		total += t
	}
	return total
}

// cpuTimes returns the processor time that the processes of all sites and PostgreSQL have used so far.
func (d *deployment) cpuTimes() (cpuTimes, error) {
	times := cpuTimes{"PostgreSQL": d.testbed.postgresCPUTime()}
	for _, s := range d.sites {
		for name, p := range map[string]*process{"functions": s.functions, "NATS": s.server} {
			t, err := p.cpuTime()
			if err != nil {
				return times, err
			}
			times[fmt.Sprintf("%s of %s", name, s.ID)] = t
		}
	}
	return times, nil
}
