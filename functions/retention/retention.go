// Package retention deletes rows that are older than their retention time: closed and muted alerts, closed cases, the
// history of links and sites, records of rejected alerts, and records of forwarded alerts.
//
// It deletes in small transactions, so that other functions do not have to wait for locks. It keeps alerts that
// reconciliation still compares with the peers, because these would be found missing and sent again.
package retention

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// interval is the time between two runs, and timeout limits one run.
	interval = time.Minute
	timeout  = 50 * time.Second
	// One transaction deletes up to batchSize rows, which takes some milliseconds. One run deletes up to maxBatches
	// batches of each kind, so 10,000 rows per minute.
	batchSize  = 500
	maxBatches = 20
	// reconciledMargin is added to [Config.Compared], because reconciliation starts at a full hour.
	reconciledMargin = 2 * time.Hour
)

// Config contains the retention time of each kind of row. Rows with the time 0 are kept forever.
type Config struct {
	ClosedAlerts  time.Duration // also of muted alerts and closed cases
	PeerAlerts    time.Duration // of those that their origin has closed and no other site has worked on
	Audit         time.Duration
	History       time.Duration
	RefusedAlerts time.Duration
	// Backlog is the maximum age of messages in the stream for the peers. Records of forwarded alerts have the same
	// retention time.
	Backlog time.Duration
	// Compared is the age up to which reconciliation compares alerts with the peers.
	Compared time.Duration
}

// New returns the retention function.
func New(c Config, st *store.Store, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	r := retention{Config: c, store: tablesOf(st), log: log, clock: clock.New(st, now),
		deleted: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_retention_deleted_total",
			Help: "Rows deleted after their retention time, by kind: closed_alerts, muted_alerts, peer_alerts, closed_cases, audit, history, refused_alerts " +
				"(records of rejected alerts), passed_alerts (records of forwarded alerts), " +
				"findings (IDs of sensor records), entries (notes about alerts and cases that never arrived, and the history of indicators), " +
				"function_calls (ended calls of own functions), rejected_records (of sources), indicators (after their end date) or files (that no entry names)."}, []string{"kind"}),
	}
	reg.MustRegister(r.deleted, sizeMetrics(r.store, now))
	for _, k := range r.kinds(clock.Reading{}) { // so that the metric exists, with the value 0, before anything is deleted
		r.deleted.WithLabelValues(k.name)
	}
	return function.Function{
		Name:        "retention",
		Description: "Deletes closed alerts, history and other records after their retention time.",
		Triggers: []function.Trigger{function.Every(interval, r.deleteExpired, function.Named("look"), function.Routine(),
			function.Timeout(timeout), function.CancelOnStop())},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type retention struct {
	Config
	store   tables
	log     *slog.Logger
	clock   clock.Clock
	deleted *prometheus.CounterVec
}

// findingsRetention is the time for which a site remembers a sensor record, so that it recognises the record if it
// arrives again.
const findingsRetention = 30 * 24 * time.Hour

// strayRetention is the time for which a site keeps notes from peers about an alert that has not arrived. Other notes
// are deleted together with their alert.
const strayRetention = 30 * 24 * time.Hour

// indicatorRetention is the time for which a site keeps indicators that have ended or were withdrawn.
const indicatorRetention = 30 * 24 * time.Hour

// callRetention is the time for which a site remembers that it has called an own function for an event. It is longer
// than the events are stored.
const callRetention = 48 * time.Hour

// fileRetention is the time for which a site keeps files that no entry names, such as an upload that is not attached
// yet.
const fileRetention = 24 * time.Hour

// kind is a kind of database row with its retention time. delete deletes rows that are older than a given time, up to a
// given number, and returns the number of deleted rows.
type kind struct {
	name      string
	retention time.Duration
	delete    func(ctx context.Context, before time.Time, limit int) (int, error)
}

func (r retention) kinds(at clock.Reading) []kind {
	comparedFrom := func() time.Time { return at.Cutoff(r.Compared + reconciledMargin) }
	return []kind{
		{"closed_alerts", r.ClosedAlerts, func(ctx context.Context, before time.Time, limit int) (int, error) {
			return r.store.DeleteClosedAlerts(ctx, before, comparedFrom(), limit)
		}},
		{"muted_alerts", r.ClosedAlerts, func(ctx context.Context, before time.Time, limit int) (int, error) {
			return r.store.DeleteMutedAlerts(ctx, before, comparedFrom(), limit)
		}},
		{"closed_cases", r.ClosedAlerts, r.store.DeleteClosedCases},
		{"peer_alerts", r.PeerAlerts, func(ctx context.Context, before time.Time, limit int) (int, error) {
			return r.store.DeleteAlertsClosedAtOrigin(ctx, before, comparedFrom(), limit)
		}},
		{"audit", r.Audit, func(ctx context.Context, before time.Time, limit int) (int, error) {
			// Each deletion adds a record, so the records of one day expire together.
			return r.store.DeleteAudit(ctx, before.Truncate(24*time.Hour), at.Now(), limit)
		}},
		{"history", r.History, r.store.DeleteHistory},
		{"refused_alerts", r.RefusedAlerts, func(ctx context.Context, before time.Time, limit int) (int, error) {
			return r.store.DeleteRejectedAlerts(ctx, before, comparedFrom(), limit)
		}},
		{"passed_alerts", r.Backlog, r.store.DeleteForwardRecords},
		{"function_calls", callRetention, r.store.DeleteCalls},
		{"rejected_records", federation.RejectedRecordAge, r.store.DeleteRejectedRecords},
		{"findings", findingsRetention, r.store.DeleteFindings},
		{"entries", strayRetention, r.store.DeleteStrayEntries},
		{"indicators", indicatorRetention, r.store.DeleteEndedIndicators},
		{"files", fileRetention, func(ctx context.Context, before time.Time, limit int) (int, error) {
			return r.store.DeleteUnusedFiles(ctx, before, at.Now(), limit)
		}},
	}
}

// deleteExpired deletes expired rows of each kind, up to the limit of one run.
func (r retention) deleteExpired(ctx context.Context) (failed error) {
	at, err := r.clock.Read(ctx)
	if err != nil {
		return err
	}
	if failed = r.store.AdvanceTotals(ctx, at.Now()); !at.IsTrusted() { // here, no deletion runs at the same time
		return failed
	}
	for _, k := range r.kinds(at) {
		if k.retention == 0 {
			continue
		}
		before, total := at.Cutoff(k.retention), 0
		for range maxBatches {
			n, err := k.delete(ctx, before, batchSize)
			if err != nil { // a broken audit log must not stop the other kinds
				failed = errors.Join(failed, err)
				break
			}
			total += n
			r.deleted.WithLabelValues(k.name).Add(float64(n))
			if n < batchSize {
				break
			}
		}
		if total > 0 {
			r.log.InfoContext(ctx, "deleted expired rows", "kind", k.name, "rows", total,
				"older_than", before.UTC().Format(time.RFC3339))
		}
	}
	return failed
}
