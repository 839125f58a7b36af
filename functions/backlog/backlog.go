// Package backlog limits the number, size and age of the alerts in the stream from which the peers pull (the backlog).
//
// If the stream exceeds the limit, the function first deletes alerts that every peer has acknowledged, and then the
// oldest alerts of the lowest severity. So a flood of minor alerts cannot displace critical ones. The function counts
// the alerts that a peer may have missed. They remain stored at this site, and reconciliation can send them again.
package backlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/recovery/clock"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// interval is the time between two checks. [stream.Above] reserves space for the alerts that arrive in this time.
	interval = 2 * time.Second
	// timeout limits one run. The next run deletes the remaining alerts.
	timeout = 30 * time.Second
	// serverTimeout limits one request to the NATS server. While another server of its cluster fails, a server may never
	// answer a request.
	serverTimeout = 5 * time.Second
)

// New returns the backlog function for the site to which bus is connected.
func New(limit federation.BacklogBound, st *store.Store, bus *function.Bus, reg prometheus.Registerer,
	log *slog.Logger, now func() time.Time) function.Function {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		reg.MustRegister(g)
		return g
	}
	b := backlog{
		limit: limit, store: tablesOf(st), bus: bus, log: log, now: now, clock: clock.New(st, now),
		messages: gauge("aurora_backlog_messages", "Alerts in the stream for the other sites."),
		bytes:    gauge("aurora_backlog_bytes", "Size of the stream for the other sites."),
		dropped: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_backlog_dropped_total",
			Help: "Alerts that expired or were deleted from the full stream before all other sites had received them."},
			[]string{"severity"}),
	}
	gauge("aurora_backlog_max_messages", "Maximum number of alerts in the stream for the other sites.").
		Set(float64(limit.Messages))
	gauge("aurora_backlog_max_bytes", "Maximum size of the stream for the other sites.").Set(float64(limit.Bytes))
	reg.MustRegister(b.dropped)
	// Prometheus misses the first increase of a counter that does not start at 0
	for _, s := range federation.Severities() {
		b.dropped.WithLabelValues(string(s))
	}
	return function.Function{
		Name:        "backlog",
		Description: "Limits the backlog for the peers: deletes the oldest alerts of the lowest severity first.",
		Triggers: []function.Trigger{
			function.Every(interval, b.enforceLimit, function.Named("keep"), function.Timeout(timeout)),
			function.Every(time.Minute, b.enforceAge, function.Named("age"), function.Timeout(timeout), function.CancelOnStop()),
			function.Every(signedInterval, b.limitSigned, function.Named("signed"), function.Timeout(signedInterval),
				function.CancelOnStop()),
		},
		Streams: []jetstream.StreamConfig{stream.Alerts(bus.Site().ID, stream.Above(limit))},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type backlog struct {
	limit           federation.BacklogBound
	store           tables
	bus             *function.Bus
	log             *slog.Logger
	now             func() time.Time
	clock           clock.Clock
	messages, bytes prometheus.Gauge
	dropped         *prometheus.CounterVec
}

// enforceLimit deletes alerts until the backlog is within its limit. It measures the backlog after each step, because
// less severe alerts may have arrived in the meantime.
func (b backlog) enforceLimit(ctx context.Context) error {
	openCtx, cancel := context.WithTimeout(ctx, serverTimeout)
	alerts, err := b.bus.JetStream().Stream(openCtx, subject.AlertStream(b.bus.Site().ID))
	cancel()
	if err != nil {
		return fmt.Errorf("opening the backlog: %w", err)
	}
	excess, state, err := b.measure(ctx, alerts)
	if err != nil || excess.None() {
		return err
	}
	acknowledged, err := firstUnacknowledged(ctx, alerts, state.LastSeq+1)
	if err != nil {
		return err
	}
	next := candidates{before: acknowledged, filters: []string{subject.AllAlerts}}
	for !excess.None() && len(next.filters) > 0 {
		c, err := findCut(ctx, alerts, next, excess)
		if err != nil {
			return fmt.Errorf("finding alerts to delete from the backlog: %w", err)
		}
		if c.messages > 0 {
			if err := b.purge(ctx, alerts, next, c); err != nil {
				return err
			}
		}
		if excess, state, err = b.measure(ctx, alerts); err != nil {
			return err
		}
		if next.severity != "" || c.messages == 0 {
			next = lowestSeverity(state)
		}
	}
	return nil
}

// measure returns how far the backlog exceeds its limit, and the state of its stream.
func (b backlog) measure(ctx context.Context, alerts jetstream.Stream) (federation.Excess, jetstream.StreamState,
	error) {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	info, err := alerts.Info(ctx, jetstream.WithSubjectFilter(subject.AllAlerts))
	if err != nil {
		return federation.Excess{}, jetstream.StreamState{}, fmt.Errorf("measuring the backlog: %w", err)
	}
	b.messages.Set(float64(info.State.Msgs))
	b.bytes.Set(float64(info.State.Bytes))
	return b.limit.Excess(int(info.State.Msgs), int64(info.State.Bytes)), info.State, nil
}

// candidates selects the alerts that may be deleted: those whose subject matches a filter and whose sequence is low
// enough.
type candidates struct {
	severity federation.Severity // empty for alerts that every peer has acknowledged
	filters  []string
	before   uint64 // the first sequence that must remain
}

// lowestSeverity returns the candidates of the lowest severity in the backlog. If the backlog is empty, the result has
// no filters.
func lowestSeverity(state jetstream.StreamState) candidates {
	for _, s := range slices.Backward(federation.Severities()) {
		for subj := range state.Subjects {
			if severityOf(subj) == s {
				return candidates{severity: s, filters: subject.AlertsOf(s), before: math.MaxUint64}
			}
		}
	}
	return candidates{}
}

// purge deletes the candidates whose sequence is lower than the sequence of the cut. Alerts that are published in the
// meantime have higher sequences and remain.
func (b backlog) purge(ctx context.Context, alerts jetstream.Stream, s candidates, c cut) error {
	ctx, cancel := untilCounted(ctx)
	defer cancel()
	filters := s.filters
	if s.severity == "" {
		filters = []string{""} // the sequence alone suffices, which is much cheaper for the server
	}
	for _, f := range filters {
		if err := alerts.Purge(ctx, jetstream.WithPurgeSequence(c.before), jetstream.WithPurgeSubject(f)); err != nil {
			return fmt.Errorf("deleting alerts from the backlog: %w", err)
		}
	}
	if s.severity == "" {
		b.log.InfoContext(ctx, "backlog limit exceeded, deleted acknowledged alerts", "alerts", c.messages)
		return nil
	}
	b.log.WarnContext(ctx, "backlog limit exceeded, dropped undelivered alerts", "severity", s.severity, "alerts",
		c.messages)
	return b.countDrop(ctx, s.severity, c.messages)
}

// untilCounted returns the context for a deletion and its count. The end of the run must not come between them, because
// no later run can count alerts that are gone.
func untilCounted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), timeout)
}

// severityOf returns the severity in the subject of an alert.
func severityOf(subj string) federation.Severity {
	severity, _, _ := strings.Cut(strings.TrimPrefix(subj, subject.Alert("")), ".")
	return federation.Severity(severity)
}

func (b backlog) countDrop(ctx context.Context, severity federation.Severity, n int) error {
	b.dropped.WithLabelValues(string(severity)).Add(float64(n))
	if err := b.store.RecordDrop(ctx, b.bus.Site().ID, severity, n, b.now()); err != nil {
		return err
	}
	return b.bus.Wake(ask.AlertRelay)
}

// firstUnacknowledged returns the lowest sequence that a peer has not acknowledged, or end if every peer has
// acknowledged all its alerts. It returns 0 if there is no peer, so that the first peer gets the whole backlog.
func firstUnacknowledged(ctx context.Context, alerts jetstream.Stream, end uint64) (uint64, error) {
	lowest := uint64(0)
	consumers := alerts.ListConsumers(ctx)
	for c := range consumers.Info() {
		if c.Config.Durable == "" {
			continue
		}
		first, err := firstPending(ctx, alerts, c, end)
		if err != nil {
			return 0, err
		}
		if lowest == 0 || first < lowest {
			lowest = first
		}
	}
	if err := consumers.Err(); err != nil {
		return 0, fmt.Errorf("listing the consumers of the backlog: %w", err)
	}
	return lowest, nil
}

// firstPending returns the sequence of the first alert that a consumer has not acknowledged, or end if it has
// acknowledged all. It searches above the acknowledgement floor for the first matching alert, because the floor is much
// too low if the gate of the peer admits few alerts.
func firstPending(ctx context.Context, alerts jetstream.Stream, c *jetstream.ConsumerInfo, end uint64) (uint64, error) {
	filters := c.Config.FilterSubjects
	if c.Config.FilterSubject != "" {
		filters = []string{c.Config.FilterSubject}
	}
	if len(filters) == 0 {
		filters = []string{subject.AllAlerts}
	}
	first := end
	for _, f := range filters {
		msg, err := alerts.GetMsg(ctx, c.AckFloor.Stream+1, jetstream.WithGetMsgSubject(f))
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound):
		case err != nil:
			return 0, fmt.Errorf("finding the first pending alert of consumer %s: %w", c.Name, err)
		default:
			first = min(first, msg.Sequence)
		}
	}
	return first, nil
}
