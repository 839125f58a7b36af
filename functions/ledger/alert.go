package ledger

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// These reasons for the state of an alert occur in direct mode and in relay mode.
const (
	inOutbox    = "in the outbox"
	returned    = "this site got the alert back from there after a restore"
	notRecorded = "no record of its sharing: it was raised under another gate, or before such records existed"
)

func (l ledger) alertDeliveries(ctx context.Context, id ask.AlertID) (federation.AlertDeliveries, error) {
	a, err := l.store.Alert(ctx, id.ID)
	if err != nil {
		return federation.AlertDeliveries{}, err
	}
	all := federation.AlertDeliveries{
		AlertID: a.ID, Severity: a.Severity, OriginSite: l.bus.Site().ID, Deliveries: []federation.AlertDelivery{},
	}
	if a.Origin != nil {
		all.OriginSite = a.Origin.SiteID
		return all, nil
	}
	s, err := l.readSnapshot(ctx, nil)
	if err != nil {
		return federation.AlertDeliveries{}, err
	}
	gates, err := l.store.Gates(ctx, all.OriginSite, federation.Outbound, l.gate)
	if err != nil {
		return federation.AlertDeliveries{}, err
	}
	gateTimes, err := l.gateTimes(ctx, s.peers)
	if err != nil {
		return federation.AlertDeliveries{}, err
	}
	forwarded := func(p federation.SiteID) bool {
		_, relayed := s.routes.To[p]
		return relayed && gates.For(p).Admits(a).Admitted
	}
	asked := slices.DeleteFunc(slices.Clone(s.peers), func(p federation.SiteID) bool {
		return !forwarded(p) && (!a.Withheld() || s.down[p] || !gates.For(p).Admits(a).Admitted)
	})
	receptions := l.askPeers(ctx, asked, a.ID)
	for _, p := range s.peers {
		d := federation.AlertDelivery{Peer: p}
		if forwarded(p) {
			d.State, d.Detail, err = l.relayedState(ctx, a, gates.For(p), s, p, receptions[p])
		} else {
			d.State, d.Detail, err = l.directState(ctx, a, gates, gateTimes[p], s, p)
		}
		if err != nil {
			return federation.AlertDeliveries{}, err
		}
		if d.State == federation.DeliveryStored && a.Withheld() {
			d.State, d.Detail = judgeRetraction(p, receptions[p], d.Detail)
		}
		all.Deliveries = append(all.Deliveries, d)
	}
	return all, nil
}

// judgeRetraction returns the state of an alert whose retraction a peer has acknowledged. It does so even if it has
// never had the alert.
func judgeRetraction(peer federation.SiteID, r reception, reason string) (federation.DeliveryState, string) {
	switch {
	case !r.answered:
		return federation.DeliveryUnknown, fmt.Sprintf("%s has the retraction, and does not say if it had the alert", peer)
	case r.Version == 0:
		return federation.DeliveryNotShared, fmt.Sprintf("retracted, and %s does not have it", peer)
	}
	return federation.DeliveryStored, reason
}

// directState returns the state of an alert for a peer that pulls from this site, and the reason for this state.
// gateTime is the time at which the gate for the peer was last changed. The state is "not shared" only if it is certain
// that the peer does not have the alert; otherwise the ledger could hide a leak.
func (l ledger) directState(ctx context.Context, a federation.Alert, gates federation.Gates, gateTime time.Time,
	s snapshot, peer federation.SiteID) (state federation.DeliveryState, reason string, err error) {
	gate := gates.For(peer)
	sharing, err := l.sharing(ctx, gate, a, peer)
	if err != nil {
		return "", "", err
	}
	rejection, rejected, err := l.rejection(ctx, a.ID, peer, sharing)
	decision := gate.Admits(a)
	switch {
	case err != nil:
		return "", "", err
	case rejected:
		return federation.DeliveryRejected, rejection, nil
	case decision.Admitted && sharing.Sequence > 0 && sharing.PublishedAt.Before(gateTime):
		state, reason = s.stateBeforeGate(a, gateTime, peer)
		return state, reason, nil
	case decision.Admitted:
		return s.alerts.stateOf(ctx, a, sharing, peer)
	case sharing.Sequence > 0 && gate.IsForOlderPeer() && decision.Rule == federation.RuleHolding:
		return federation.DeliveryUnknown, decision.Reason + "; whether it got this one earlier is not recorded", nil
	case sharing.Sequence == 0,
		sharing.Peer == "" && neededByOthers(gates, a, peer) && !gateTime.After(a.CreatedAt):
		return federation.DeliveryNotShared, decision.Reason, nil
	}
	return federation.DeliveryUnknown, "shared before the gate was narrowed; whether the peer has it is not recorded", nil
}

// stateBeforeGate returns the state of an alert that was published before the gate of the peer was changed. The
// acknowledgements also cover alerts that the old gate did not admit, so only a reconciliation proves the delivery.
func (s snapshot) stateBeforeGate(a federation.Alert, gateTime time.Time, peer federation.SiteID) (
	federation.DeliveryState, string) {
	r, found := s.reconciliation(peer, federation.Outbound)
	if found && r.At.After(gateTime) && !a.CreatedAt.Before(r.From) && a.CreatedAt.Before(r.Until) &&
		r.Lost+r.Pending+r.Refused == 0 {
		return federation.DeliveryStored, "proved by the last reconciliation"
	}
	return federation.DeliveryUnknown, "shared before the gate was changed; a reconciliation that finds nothing lost, " +
		"pending or rejected will prove the delivery"
}

// rejection reports whether the peer rejected the last shared version of an alert, and returns the reason of the peer.
// The recorded rejection is sufficient proof, even if the stream does not contain the alert any more.
func (l ledger) rejection(ctx context.Context, alertID string, peer federation.SiteID,
	s outboxdb.Sharing) (reason string, rejected bool, err error) {
	if s.Sequence == 0 {
		return "", false, nil
	}
	rs, err := l.store.PeerRejections(ctx, alertID, s.Sequence)
	for _, r := range rs {
		if r.Peer == peer {
			return r.Reason, true, nil
		}
	}
	return "", false, err
}

// gateTimes returns the time of the last change of each peer's outbound gate, by a person or by a policy. It is zero
// for gates that have never changed.
func (l ledger) gateTimes(ctx context.Context, peers []federation.SiteID) (map[federation.SiteID]time.Time, error) {
	policy, err := l.store.Policy(ctx)
	if err != nil {
		return nil, err
	}
	times := map[federation.SiteID]time.Time{}
	for _, p := range peers {
		times[p] = policy.GateChangedAt
	}
	gates, err := l.store.PeerGates(ctx)
	for _, g := range gates {
		if g.Direction == federation.Outbound && g.UpdatedAt.After(times[g.Peer]) {
			times[g.Peer] = g.UpdatedAt
		}
	}
	return times, err
}

// sharing returns the publication state of an alert for a peer. An alert is published as one message for all peers, as
// a copy for a single peer, or both. If the gate admits the alert as a copy for this peer, only the copy counts.
// Otherwise the peer may have received either message under an earlier gate.
func (l ledger) sharing(ctx context.Context, g federation.Gate, a federation.Alert, peer federation.SiteID) (
	outboxdb.Sharing, error) {
	if g.OwnCopy() && g.Admits(a).Admitted {
		return l.store.OwnSharing(ctx, a.ID, peer)
	}
	return l.store.Sharing(ctx, a.ID, peer)
}

// neededByOthers reports whether the gates of the other peers require that the alert is published as a message for all
// peers.
func neededByOthers(gates federation.Gates, a federation.Alert, peer federation.SiteID) bool {
	others := federation.Gates{Default: gates.Default, Peers: maps.Clone(gates.Peers)}
	delete(others.Peers, peer)
	return slices.ContainsFunc(others.Routes(a), func(r federation.Route) bool { return r.Peer == "" })
}

// stateOf returns the state of an alert for a peer, and the reason for this state. The gate must admit the alert, and
// the peer must not have rejected it. Without proof the state is unknown, because a wrong "stored" would end an
// investigation too early.
func (s alertStream) stateOf(ctx context.Context, a federation.Alert, sharing outboxdb.Sharing,
	peer federation.SiteID) (state federation.DeliveryState, reason string, err error) {
	switch {
	case sharing.Waiting:
		return federation.DeliveryQueued, inOutbox, nil
	case sharing.Sequence == 0 && a.RecoveredFrom == peer:
		return federation.DeliveryStored, returned, nil
	case sharing.Sequence == 0:
		return federation.DeliveryUnknown, notRecorded, nil
	}
	switch held, err := s.holds(ctx, sharing); {
	case err != nil:
		return "", "", err
	case !held:
		return federation.DeliveryUnknown, "no longer in the stream, so acknowledgements do not prove the delivery", nil
	}
	subj := subject.Alert(a.SharedSeverity)
	if sharing.Peer != "" {
		subj = subject.AlertTo(a.SharedSeverity, sharing.Peer)
	}
	lanes := s.lanes(peer)
	lane := slices.IndexFunc(lanes, func(c *jetstream.ConsumerInfo) bool {
		return slices.Contains(stream.Filter(c.Config), subj)
	})
	switch {
	case len(lanes) == 0:
		return federation.DeliveryQueued, fmt.Sprintf("%s is not admitted yet", peer), nil
	case lane < 0:
		return federation.DeliveryUnknown, "the gate was widened, but the peer's consumer is not updated yet", nil
	case lanes[lane].AckFloor.Stream < sharing.Sequence:
		return federation.DeliveryQueued, "in the stream; the peer has not acknowledged all alerts up to this one", nil
	}
	return federation.DeliveryStored, "", nil
}
