// Package deliverywatch detects and repairs stalled deliveries. A delivery is stalled if alerts wait for a peer and the
// link works, but the peer acknowledges none of them.
//
// The function marks the link as degraded and recreates the consumer of the peer at this site, from the first
// unacknowledged alert. This releases alerts that are stuck in a lost request or in a batch that no process works on.
// The peer drops the alerts that it receives a second time.
//
// After the clock was set back, it also makes the server send all unacknowledged alerts and events again.
package deliverywatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// interval is the time between two checks.
	interval = 10 * time.Second
	// timeout limits one check with its repairs.
	timeout = 30 * time.Second
	// serverTimeout limits the requests to the NATS server. While another server of its cluster fails, a server may never
	// answer a request.
	serverTimeout = 5 * time.Second
)

// New returns the deliverywatch function for the site to which bus is connected. A delivery is stalled if it makes no
// progress for stalledAfter.
func New(stalledAfter time.Duration, t federation.Thresholds, limits stream.Limits, st *store.Store,
	bus *function.Bus, reg prometheus.Registerer, log *slog.Logger, now func() time.Time) function.Function {
	counter := func(name, help string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"peer"})
		reg.MustRegister(c)
		return c
	}
	w := watcher{stalledAfter: stalledAfter, thresholds: t, store: tablesOf(st), bus: bus, log: log, now: now,
		serverTime: new(atomic.Int64),
		stalls: counter("aurora_delivery_stalls_total",
			"Number of times that a peer confirmed no alerts although the link worked."),
		repairs: counter("aurora_delivery_repairs_total",
			"Number of times that this site restarted the delivery of alerts to a peer."),
	}
	return function.Function{
		Name:        "deliverywatch",
		Description: "Detects stalled deliveries to peers, marks their links as degraded and restarts them.",
		Triggers: []function.Trigger{
			function.Every(interval, w.check, function.Named("look"), function.Routine(), function.Timeout(timeout)),
		},
		Streams: []jetstream.StreamConfig{stream.Alerts(bus.Site().ID, limits)},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type watcher struct {
	stalledAfter    time.Duration
	thresholds      federation.Thresholds
	store           tables
	bus             *function.Bus
	log             *slog.Logger
	now             func() time.Time
	stalls, repairs *prometheus.CounterVec
	serverTime      *atomic.Int64 // clock of the NATS server at the last check, in Unix seconds
}

// check compares the progress of every delivery with its progress at the last check, and repairs stalled deliveries.
func (w watcher) check(ctx context.Context) error {
	own, now := w.bus.Site().ID, w.now()
	serverCtx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	alerts, err := w.bus.JetStream().Stream(serverCtx, subject.AlertStream(own))
	if err != nil {
		return fmt.Errorf("opening the stream of shared alerts: %w", err)
	}
	// This comes before any use of the database, whose outage must not hide a wrong clock.
	if err := w.redeliverIfSetBack(serverCtx, alerts.CachedInfo().TimeStamp); err != nil {
		return fmt.Errorf("resetting the consumers after a change of the clock: %w", err)
	}
	consumers, err := stream.Consumers(serverCtx, alerts)
	if err != nil {
		return err
	}
	links, err := w.store.Links(ctx)
	if err != nil {
		return err
	}
	linkWorks := map[federation.SiteID]bool{}
	for _, l := range links {
		linkWorks[l.Peer(own)] = l.Probe.Works(now)
	}
	before, err := w.store.DeliveryWatches(ctx)
	if err != nil {
		return err
	}
	var withoutRequest []federation.SiteID
	deliveries := make([]federation.DeliveryWatch, 0, len(consumers))
	for _, c := range consumers {
		p := progressOf(c)
		if works, known := linkWorks[p.Peer]; known {
			deliveries = append(deliveries, before[p.Consumer].Next(p, now, w.stalledAfter, works))
			if works && c.NumPending > 0 && c.NumWaiting+c.NumAckPending == 0 {
				withoutRequest = append(withoutRequest, p.Peer)
			}
		}
	}
	changes, err := w.store.SaveDeliveryWatches(ctx, own, before, deliveries, now, w.thresholds)
	if err != nil {
		return err
	}
	for _, c := range changes {
		w.log.WarnContext(ctx, "link status changed", "id", c.ID, "from", c.From, "to", c.To, "cause", c.Cause)
	}
	var failed []error
	repaired := 0
	for _, d := range deliveries {
		// Prometheus misses the first increase of a counter that does not start at 0.
		w.stalls.WithLabelValues(string(d.Peer))
		w.repairs.WithLabelValues(string(d.Peer))
		w.report(ctx, before[d.Consumer], d)
		if linkWorks[d.Peer] && d.Due(now) {
			repaired++
			failed = append(failed, w.repair(ctx, alerts, d, now))
		}
	}
	if len(changes)+repaired > 0 {
		failed = append(failed, w.bus.Wake(ask.AlertRelay))
	}
	if len(withoutRequest) > 0 { // the next heartbeat lists it
		failed = append(failed, extrabeat.Ask(w.bus, extrabeat.Spread, extrabeat.Receivers{Peers: withoutRequest}))
	}
	return errors.Join(failed...)
}

// redeliverIfSetBack resets the consumers with unacknowledged messages to their acknowledgement floor if the clock of
// the server is earlier than at the last check. nats-server 2.15 measures AckWait by the wall clock, so it would
// redeliver a lost message only when the clock has caught up. The progress of later messages hides such a stall.
func (w watcher) redeliverIfSetBack(ctx context.Context, serverTime time.Time) error {
	if own := w.bus.Site().ID; serverTime.Unix() < w.serverTime.Load() {
		w.log.WarnContext(ctx, "clock was set back, redelivering unacknowledged messages")
		for _, name := range []string{subject.AlertStream(own), subject.EventStream(own), subject.RefusalStream(own)} {
			if err := w.redeliver(ctx, name); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
				return err
			}
		}
	}
	w.serverTime.Store(serverTime.Unix())
	return nil
}

func (w watcher) redeliver(ctx context.Context, streamName string) error {
	s, err := w.bus.JetStream().Stream(ctx, streamName)
	if err != nil {
		return err
	}
	consumers, err := stream.Consumers(ctx, s)
	for name, c := range consumers {
		if c.NumAckPending > 0 && err == nil {
			_, err = s.ResetConsumer(ctx, name)
		}
	}
	return err
}

// report logs and counts a delivery that has stalled or recovered since the last check.
func (w watcher) report(ctx context.Context, before, now federation.DeliveryWatch) {
	switch {
	case before.StalledAt == nil && now.StalledAt != nil:
		w.stalls.WithLabelValues(string(now.Peer)).Inc()
		w.log.WarnContext(ctx, "delivery stalled", "peer", now.Peer, "consumer", now.Consumer,
			"last_progress_at", now.MovedAt,
			"waiting", now.Waiting, "unacknowledged", now.UnderWay, "ack_floor", now.AckFloor)
	case before.StalledAt != nil && now.StalledAt == nil:
		w.log.InfoContext(ctx, "delivery recovered", "peer", now.Peer, "consumer", now.Consumer,
			"stalled_at", *before.StalledAt,
			"repairs", before.Repairs)
	}
}

// repair recreates the consumer of a stalled delivery and records the repair.
func (w watcher) repair(ctx context.Context, alerts jetstream.Stream, d federation.DeliveryWatch, now time.Time) error {
	c, err := recreate(ctx, alerts, d.Consumer)
	if err != nil {
		return fmt.Errorf("recreating the consumer %s: %w", d.Consumer, err)
	}
	d = d.Repaired(progressOf(c), now)
	w.repairs.WithLabelValues(string(d.Peer)).Inc()
	w.log.WarnContext(ctx, "stalled delivery restarted", "peer", d.Peer, "consumer", d.Consumer, "from", d.AckFloor+1,
		"repairs", d.Repairs)
	return w.store.RecordDeliveryRepair(ctx, w.bus.Site().ID, d, now)
}

// recreate deletes a consumer and creates it again with the same configuration. The new consumer starts after the
// acknowledgement floor of the old one, so alerts that were acknowledged above the floor are sent a second time.
func recreate(ctx context.Context, alerts jetstream.Stream, name string) (*jetstream.ConsumerInfo, error) {
	old, err := alerts.Consumer(ctx, name)
	if err != nil {
		return nil, err
	}
	config := old.CachedInfo().Config
	config.DeliverPolicy, config.OptStartTime = jetstream.DeliverByStartSequencePolicy, nil
	config.OptStartSeq = old.CachedInfo().AckFloor.Stream + 1
	if err := alerts.DeleteConsumer(ctx, name); err != nil {
		return nil, err
	}
	c, err := alerts.CreateConsumer(ctx, config)
	if err != nil {
		return nil, err
	}
	return c.CachedInfo(), nil
}

func progressOf(c *jetstream.ConsumerInfo) federation.Progress {
	return federation.Progress{
		Peer: subject.ConsumerPeer(c.Name), Consumer: c.Name, AckFloor: c.AckFloor.Stream, Deliveries: c.Delivered.Consumer,
		Waiting: int(c.NumPending), UnderWay: c.NumAckPending,
	}
}
