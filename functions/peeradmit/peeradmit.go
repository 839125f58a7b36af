// Package peeradmit creates the durable consumers from which the peers pull the alerts of this site.
//
// Every known peer has one consumer per lane: one for critical alerts and one for all others. The sharing gate for the
// peer is the subject filter of these consumers, so an alert that is not shared never leaves this site. If the gate
// changes, the filters change before the request is answered, and the backlog loses the alerts that it rejects
// (withdraw.go). An alert that a peer has acknowledged is stored there or is a dead letter.
//
// In relay mode a peer gets the alerts of this site from the primary and has no consumer here. See relay.go, and
// failover.go for the loss of the primary. The consumers of a peer with an older version are in older.go.
package peeradmit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/natsreload"
	"github.com/auroramesh/auroramesh/internal/mesh/relaymode"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// sweepInterval is the time between two checks of all consumers.
	sweepInterval = 15 * time.Second
	// ackWait is the time after which an unacknowledged alert is sent again. It is short, so that alerts that were lost in
	// a link failure are sent again soon after the recovery. A peer that needs more time to store a batch extends the
	// deadline.
	ackWait = 5 * time.Second
	// maxAckPending is the maximum number of unacknowledged alerts per consumer.
	maxAckPending = 10_000
	// Up to maxNewPeers peers that appear within newPeerDelay are admitted together.
	maxNewPeers  = 500
	newPeerDelay = 100 * time.Millisecond
	// maxAttempts limits the attempts to change a consumer that another replica changes at the same time.
	maxAttempts = 10
)

// New returns the peeradmit function for the site to which bus is connected. gate is the outbound gate for peers
// without a gate of their own. If the primary announces its shutdown, relay mode continues for primaryTimeout.
func New(gate federation.Gate, primaryTimeout time.Duration, limits stream.Limits, st *store.Store, bus *function.Bus,
	now func() time.Time) function.Function {
	a := admitter{gate, primaryTimeout, tablesOf(st), bus, now, new(sync.Mutex)}
	site := bus.Site().ID
	return function.Function{
		Name:        "peeradmit",
		Description: "Creates and updates the durable consumers from which the peers pull the alerts of this site.",
		Triggers: []function.Trigger{
			function.OnBatch(subject.Event(site, federation.SiteSeen), a.onSitesSeen,
				function.Named("seen"), function.Batch(maxNewPeers, newPeerDelay)),
			function.OnBatch(subject.Event(site, federation.LinkTransition), a.onLinksChanged, function.Named("links"),
				function.Batch(maxLinkEvents, newPeerDelay), function.Timeout(3*sweepInterval), function.CancelOnStop()),
			function.Reply(ask.AdmitPeers, a.admitNow),
			function.OnDue(sweepInterval, a.admitAll, function.Named("sweep")),
		},
		Streams: []jetstream.StreamConfig{stream.Alerts(site, limits)},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type admitter struct {
	gate           federation.Gate
	primaryTimeout time.Duration
	store          tables
	bus            *function.Bus
	now            func() time.Time
	// background lets only one trigger without a waiting caller run at a time. A new peer starts several of them, and
	// the server fails to create a consumer that another one deletes.
	background *sync.Mutex
}

func (a admitter) onSitesSeen(ctx context.Context, events []function.Received[federation.Event]) error {
	seen := map[federation.SiteID]bool{}
	for _, e := range events {
		seen[e.Value.SiteID] = true
	}
	a.background.Lock()
	defer a.background.Unlock()
	return unlessUnchecked(a.admit(ctx, func(peer federation.SiteID) bool { return seen[peer] }))
}

// admitNow succeeds only if all filters match the gates, because the change of a gate is then confirmed.
func (a admitter) admitNow(ctx context.Context, _ ask.None) (ask.None, error) {
	return ask.None{}, a.admit(ctx, anyPeer)
}

func (a admitter) admitAll(ctx context.Context) error {
	a.background.Lock()
	defer a.background.Unlock()
	return unlessUnchecked(a.admit(ctx, anyPeer))
}

func anyPeer(federation.SiteID) bool { return true }

// errUnchecked says that no consumer was changed, because a gate from a backup must not widen its filter.
var errUnchecked = fault.New(fault.Unavailable, "the site cannot read the copy of its restrictions in JetStream")

// unlessUnchecked returns nil for errUnchecked, which the site already reports as a hold.
func unlessUnchecked(err error) error {
	if errors.Is(err, errUnchecked) {
		return nil
	}
	return err
}

// admit updates the consumers of the selected peers to match the gates and routes.
func (a admitter) admit(ctx context.Context, selected func(federation.SiteID) bool) error {
	return natsreload.Retry(ctx, func(ctx context.Context) error { return a.updateConsumers(ctx, selected) })
}

// updateConsumers repeats until nothing has changed in the meantime. Otherwise a replica that read an older state could
// overwrite the consumers that another replica has just updated.
func (a admitter) updateConsumers(ctx context.Context, selected func(federation.SiteID) bool) error {
	peers, existing, err := a.readPeers(ctx, selected)
	if err == nil && areAdmitted(peers, existing) {
		return nil
	}
	for attempt := 1; err == nil; attempt++ {
		var failed, conflicts []error
		for _, id := range slices.Sorted(maps.Keys(peers)) {
			err := a.applyRoute(ctx, id, peers[id], existing)
			if err != nil {
				err = fmt.Errorf("admitting %s: %w", id, err)
			}
			if isConsumerGone(err) {
				conflicts = append(conflicts, err)
			} else {
				failed = append(failed, err)
			}
		}
		if err := errors.Join(failed...); err != nil {
			return err
		}
		before := peers
		if peers, existing, err = a.readPeers(ctx, selected); err != nil || !reflect.DeepEqual(peers, before) {
			continue
		}
		if err := errors.Join(conflicts...); err == nil || attempt >= maxAttempts {
			return err
		}
	}
	return err
}

// areAdmitted reports whether all peers pull from this site, and have the consumers that they should have. Most sweeps
// end with this, and so need not read the sites and consumers a second time.
func areAdmitted(peers map[federation.SiteID]peerState, existing consumers) bool {
	for id, p := range peers {
		if p.isRevoked && !p.hasConsumers {
			continue
		}
		if p.isRevoked || p.isRelayed || p.hasRelay || p.forwards != p.wasForwarded || p.gate.IsForOlderPeer() {
			return false
		}
		for _, lane := range subject.AlertConsumers(id) {
			c, want := existing[lane.Consumer], consumerConfig(id, p.route, lane)
			if c == nil || c.Config.Metadata[gateKey] != want.Metadata[gateKey] || !isUpToDate(c.Config, want) {
				return false
			}
		}
	}
	return true
}

// isConsumerGone reports whether a change of a consumer failed because the consumer no longer exists. Another replica
// or another trigger has then made the same change.
func isConsumerGone(err error) bool {
	return errors.Is(err, jetstream.ErrConsumerNotFound) || errors.Is(err, jetstream.ErrConsumerDoesNotExist)
}

// route is the way in which alerts get from the stream of this site to a peer.
type route struct {
	gate      federation.Gate
	isRelayed bool // the peer gets the alerts of this site from the primary, and pulls none here
	toPrimary bool // the peer is the primary of this site, and forwards its alerts to other peers
	forwards  bool // this site is the primary of the peer, and forwards to it the alerts of other peers
}

// peerState contains the route that a peer should have, and the recorded state of its current route.
type peerState struct {
	route
	relay        meshdb.RelayedPeer // the recorded relay state, if hasRelay
	hasRelay     bool
	wasForwarded bool // the database records that this site forwards alerts to the peer
	hasConsumers bool
	isRevoked    bool
}

// consumers are the consumers of this site's stream by name.
type consumers map[string]*jetstream.ConsumerInfo

// readPeers returns the state of the selected peers and all existing consumers.
func (a admitter) readPeers(ctx context.Context,
	selected func(federation.SiteID) bool) (map[federation.SiteID]peerState, consumers, error) {
	own := a.bus.Site()
	routes, err := a.store.Routes(ctx, own)
	if err != nil {
		return nil, nil, err
	}
	measured, err := a.measurePrimary(ctx, routes)
	if err != nil {
		return nil, nil, err
	}
	gates, err := a.store.Gates(ctx, own.ID, federation.Outbound, a.gate)
	if err != nil {
		return nil, nil, err
	}
	if gates.Default.Hold == federation.HoldUnchecked {
		return nil, nil, errUnchecked
	}
	mesh := relaymode.Mesh{Own: own, Sites: routes.Sites, Gates: gates, At: a.now(), Patience: a.primaryTimeout}
	alerts, err := a.bus.JetStream().Stream(ctx, subject.AlertStream(a.bus.Site().ID))
	if err != nil {
		return nil, nil, fmt.Errorf("opening the stream of shared alerts: %w", err)
	}
	// Read the consumers after the database, because a change of a consumer is recorded there afterwards.
	existing, err := stream.Consumers(ctx, alerts)
	if err != nil {
		return nil, nil, err
	}
	hasConsumers := map[federation.SiteID]bool{}
	for name := range existing {
		hasConsumers[subject.ConsumerPeer(name)] = true
	}
	primary, _ := mesh.Hub()
	peers := make(map[federation.SiteID]peerState, len(mesh.Sites))
	for _, s := range mesh.Sites {
		if s.ID == mesh.Own.ID || !selected(s.ID) {
			continue
		}
		state := peerState{wasForwarded: slices.Contains(routes.ForwardsFor, s.ID), hasConsumers: hasConsumers[s.ID],
			route: route{
				gate: mesh.Gates.For(s.ID), isRelayed: mesh.Relayed(s.ID), forwards: mesh.Forwards(s.ID),
				toPrimary: mesh.Own.Exchange == federation.ExchangeHub && s.ID == primary.ID,
			}}
		state.isRevoked = s.Revoked
		state.relay, state.hasRelay = routes.To[s.ID]
		state.isRelayed = state.isRelayed && measured.permitsRelay(state.hasRelay)
		peers[s.ID] = state
	}
	return peers, existing, nil
}

// ensureConsumers creates or updates the consumers of all lanes of a peer. New consumers begin at the given position.
// The lane of the critical alerts comes first: its start depends on the position of the other consumer, whose filter is
// changed afterwards.
func (a admitter) ensureConsumers(ctx context.Context, peer federation.SiteID, r route, existing consumers,
	from position) error {
	for _, lane := range subject.AlertConsumers(peer) {
		if err := a.ensureConsumer(ctx, peer, r, lane, existing, from); err != nil {
			return err
		}
	}
	return nil
}

// ensureConsumer creates the consumer of a lane, or updates its filter. The start of an existing consumer cannot
// change. If the consumer is up to date, no request is sent.
func (a admitter) ensureConsumer(ctx context.Context, peer federation.SiteID, r route, lane subject.Lane,
	existing consumers, from position) error {
	js, name := a.bus.JetStream(), subject.AlertStream(a.bus.Site().ID)
	want := consumerConfig(peer, r, lane)
	current := existing[lane.Consumer]
	switch start, wasHeld := holdStart(current); {
	case r.gate.IsForOlderPeer():
		maps.Copy(want.Metadata, holdMetadata(current))
	case wasHeld: // the consumer has passed the alerts that have waited, and cannot go back
		if err := js.DeleteConsumer(ctx, name, lane.Consumer); err != nil {
			return err
		}
		current, from = nil, start
	}
	if current == nil {
		if from == (position{}) {
			from = laneStart(existing[subject.AlertConsumer(peer)], lane)
		}
		from.apply(&want)
		_, err := js.CreateConsumer(ctx, name, want)
		if errors.Is(err, jetstream.ErrConsumerExists) {
			return nil // created by another replica
		}
		return err
	}
	want.DeliverPolicy = current.Config.DeliverPolicy
	want.OptStartSeq, want.OptStartTime = current.Config.OptStartSeq, current.Config.OptStartTime
	applied := current.Config.Metadata[gateKey]
	if applied != want.Metadata[gateKey] { // the mark changes last, so that an interrupted change is repeated
		filtered := want
		filtered.Metadata = maps.Clone(want.Metadata)
		filtered.Metadata[gateKey] = "changing"
		c, err := js.UpdateConsumer(ctx, name, filtered)
		if err != nil {
			return err
		}
		if err := a.applyToBacklog(ctx, peer, r.gate, lane, c); err != nil {
			return err
		}
	} else if isUpToDate(current.Config, want) {
		return nil
	}
	_, err := js.UpdateConsumer(ctx, name, want)
	return err
}

// consumerConfig returns the configuration that the consumer of a lane should have, without its start and its hold.
func consumerConfig(peer federation.SiteID, r route, lane subject.Lane) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{
		Durable:        lane.Consumer,
		Description:    "alerts for " + string(peer),
		FilterSubjects: filterSubjects(r, peer, lane.Severities),
		AckPolicy:      jetstream.AckExplicitPolicy,
		AckWait:        ackWait,
		MaxAckPending:  maxAckPending,
		MaxDeliver:     -1, // without limit: the peer ends the delivery of an alert that it cannot store
		Metadata:       map[string]string{gateKey: gateMark(r.gate)},
	}
}

// filterSubjects returns the subjects from which a peer gets alerts of the given severities. They always include the
// subject of the copies for this peer alone, because the gate was applied when these were published. The list is never
// empty, because a consumer without a filter would get all alerts.
func filterSubjects(r route, peer federation.SiteID, severities []federation.Severity) []string {
	var subjects []string
	admitted := r.gate.Severities()
	for _, s := range severities {
		subjects = append(subjects, subject.AlertTo(s, peer))
		if !r.gate.OwnCopy() && slices.Contains(admitted, s) {
			subjects = append(subjects, subject.Alert(s))
		}
		if r.toPrimary && !r.gate.IsForOlderPeer() {
			subjects = append(subjects, subject.AlertVia(s, subject.AnySite))
		}
		if r.forwards {
			subjects = append(subjects, subject.AlertFrom(s, subject.AnySite))
		}
	}
	return subjects
}

// isUpToDate reports whether a consumer has the wanted configuration, except for its start.
func isUpToDate(current, want jetstream.ConsumerConfig) bool {
	subjects := func(c jetstream.ConsumerConfig) []string { return slices.Sorted(slices.Values(stream.Filter(c))) }
	return current.Description == want.Description && current.Metadata[heldAfterKey] == want.Metadata[heldAfterKey] &&
		current.AckPolicy == want.AckPolicy && current.AckWait == want.AckWait &&
		current.MaxAckPending == want.MaxAckPending && current.MaxDeliver == want.MaxDeliver &&
		slices.Equal(subjects(current), subjects(want))
}

// position is the start of a new consumer in the stream. The zero value is the beginning of the stream.
type position struct {
	sequence uint64
	at       time.Time
}

func (p position) apply(c *jetstream.ConsumerConfig) {
	switch {
	case !p.at.IsZero():
		c.DeliverPolicy, c.OptStartTime = jetstream.DeliverByStartTimePolicy, &p.at
	case p.sequence > 0:
		c.DeliverPolicy, c.OptStartSeq = jetstream.DeliverByStartSequencePolicy, p.sequence
	default:
		c.DeliverPolicy = jetstream.DeliverAllPolicy
	}
}

// laneStart returns the position at which the consumer of a new lane starts. A peer that was admitted by a version
// without lanes has a single consumer for all severities; the new lane then continues after the acknowledgement floor
// of that consumer. Otherwise it starts at the beginning of the stream.
func laneStart(single *jetstream.ConsumerInfo, lane subject.Lane) position {
	if single == nil {
		return position{}
	}
	for _, s := range lane.Severities {
		if slices.Contains(stream.Filter(single.Config), subject.Alert(s)) {
			return position{sequence: single.AckFloor.Stream + 1}
		}
	}
	return position{}
}
