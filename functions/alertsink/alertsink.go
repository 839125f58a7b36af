// Package alertsink stores the alerts that the peers share with this site. It pulls from the alert stream of every
// known peer, across the leafnode. This file has the path of an alert from top to bottom, and the packages in internal
// have the details of its steps.
package alertsink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/functions/alertsink/internal/late"
	"github.com/auroramesh/auroramesh/functions/alertsink/internal/relay"
	"github.com/auroramesh/auroramesh/functions/alertsink/internal/split"
	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// rescanInterval is the time after which the routes are read even without a report of a change.
	rescanInterval = 10 * time.Second
	// maxBatchWait is the maximum time that an incomplete batch waits for alerts that are still pending at the origin.
	maxBatchWait = 50 * time.Millisecond
	// calmAfter is the time without a link change after which the sink polls its peers less often.
	calmAfter = 30 * time.Second
)

// New returns the alertsink function for the site to which bus is connected.
func New(st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	own := bus.Site()
	s := sink{
		store: tables{st.MeshTables, st.PolicyTables, st.IntakeTables, st.RecoveryTables}, bus: bus, log: log, now: now,
		gate: inbound.NewGate(own.ID, st), relay: relay.New(own, st), late: late.New(own, st),
		metric: inbound.RegisterMetric(reg),
	}
	batches := split.New(st.Database, s.receive) // its Store divides a large batch, and calls receive for each part
	deadLetters := inbound.DeadLetters{Store: st.DeliveryTables, Now: now}
	return function.Function{
		Name:        "alertsink",
		Description: "Pulls the alerts that the peers share and stores each new version once.",
		Triggers: []function.Trigger{
			// An alert that its origin has not signed becomes a dead letter. A batch is acknowledged after it is stored.
			function.ConsumeEach(s.sources, rescanInterval, batches.Store,
				function.Named("alerts"), function.Batch(split.MaxBatch, maxBatchWait), function.VerifiedOrigin(),
				function.OnDeadLetter(deadLetters.Record),
				function.Calm(calmAfter, isLinkChange, subject.Connected, subject.Disconnected,
					subject.Event(own.ID, federation.LinkTransition)),
				function.ConfirmedByGossip(), function.AsFallback(),
				function.Relisted(subject.Event(own.ID, federation.SiteSeen), peerchange.RoutesSubject(own.ID))),
			function.Reply(lostsite.Receive, s.receiveLate),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type sink struct {
	store  tables
	bus    *function.Bus
	log    *slog.Logger
	now    func() time.Time
	gate   inbound.Gate
	relay  relay.Relay
	late   late.Alerts
	metric inbound.Metric
}

// tables are the parts of the store that this function uses itself.
type tables struct {
	store.MeshTables
	store.PolicyTables
	store.IntakeTables
	store.RecoveryTables
}

// sources lists the consumers that the peers have created for this site, one per [subject.Lane] and peer.
func (s sink) sources(ctx context.Context) ([]function.Source, error) {
	routes, err := s.store.Routes(ctx, s.bus.Site())
	if err != nil {
		return nil, err
	}
	var sources []function.Source
	for _, peer := range routes.PullsFrom() {
		for _, lane := range subject.AlertConsumers(s.bus.Site().ID) {
			sources = append(sources, function.Source{Site: peer, Stream: subject.AlertStream(peer), Consumer: lane.Consumer})
		}
	}
	return sources, nil
}

// receive stores alerts that this site has pulled from one peer.
func (s sink) receive(ctx context.Context, batch []inbound.Alert) error {
	from := function.SourceOf(ctx).Site
	if err := s.relay.Check(ctx, from, batch); err != nil {
		return err
	}
	return s.save(ctx, from, batch, false)
}

// receiveLate stores alerts that another site has stored for an origin that is away.
func (s sink) receiveLate(ctx context.Context, d lostsite.Delivery) (ask.None, error) {
	verified, err := s.late.Verify(ctx, d)
	if err != nil {
		return ask.None{}, err
	}
	if err := s.save(ctx, d.From, verified.Alerts, true); err != nil && !errors.As(err, new(function.Rejected)) {
		return ask.None{}, err
	}
	return ask.None{}, verified.Rejection
}

// save stores the alerts that the inbound gates admit in one transaction, and returns the reasons for the others as a
// [function.Rejected]. A version that is already stored (a replay) changes nothing. See [intake.ReceivedBatch] for
// isLate.
func (s sink) save(ctx context.Context, from federation.SiteID, batch []inbound.Alert, isLate bool) error {
	own, now := s.bus.Site().ID, s.now()
	gates, relayPeers, err := s.store.Inbound(ctx, own, federation.InboundGate())
	if err != nil {
		return err
	}
	decided, err := s.gate.Apply(ctx, gates, from, batch, now)
	if err != nil {
		return err
	}
	forwarder, err := s.relay.ForBatch(ctx, relayPeers, batch, decided.Reasons)
	if err != nil {
		return err
	}
	lastRecovery, err := s.lastRecovery(ctx, decided.Accepted)
	if err != nil {
		return err
	}
	signed, err := s.late.ForPeers(ctx, batch)
	if err != nil {
		return err
	}

	// The transaction also stores the events about the alerts that are new to it, and the messages that forward them.
	wake := outbox.WakeForEvents
	messages := func(arrived []intake.ReceivedAlert) []outboxdb.Outgoing {
		forwarded := forwarder.Messages(from, batch, arrived)
		if len(forwarded) > 0 {
			wake = outbox.Wake
		}
		return append(inbound.Events(own, now, arrived, lastRecovery), forwarded...)
	}
	arrivals, err := s.store.ReceiveBatch(ctx, intake.ReceivedBatch{
		Alerts: decided.Accepted, Rejected: decided.Rejected, Messages: messages, Signed: signed, IsLate: isLate,
	})
	if err != nil {
		return fmt.Errorf("storing %d alerts from %s: %w", len(decided.Accepted), from, err)
	}

	s.metric.Add(decided, arrivals) // after the commit: a batch that fails is delivered again
	wake(ctx, s.bus, s.log)
	if len(decided.Reasons) > 0 {
		return decided.Reasons
	}
	return nil
}

// lastRecovery returns the last recovery of this site if the events about some alerts depend on it.
func (s sink) lastRecovery(ctx context.Context, alerts []federation.Alert) (recoverydb.Recovery, error) {
	if !slices.ContainsFunc(alerts, func(a federation.Alert) bool { return a.Version > 1 }) {
		return recoverydb.Recovery{}, nil
	}
	state, err := s.store.RecoveryState(ctx)
	return state.Last, err
}

// isLinkChange reports whether a message means that a link between sites has changed. A pending pull request to a
// consumer may then be lost. Messages about leafnodes count, messages about client connections do not.
func isLinkChange(subj string, data []byte) bool {
	if subj != subject.Connected && subj != subject.Disconnected {
		return true
	}
	var event struct {
		Client struct {
			Kind string `json:"kind"`
		} `json:"client"`
	}
	return json.Unmarshal(data, &event) != nil || event.Client.Kind == natsprivate.Leafnode
}
