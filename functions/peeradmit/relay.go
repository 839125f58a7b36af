package peeradmit

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/backlog"
	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// overlap is subtracted from the time of the last reconciliation when a peer resumes pulling from this site. Alerts
// that changed during the reconciliation may not have been part of it, so the peer gets them again.
const overlap = 10 * time.Minute

// applyRoute changes the consumers of a peer to match the route that the peer should have. No alert is lost:
//
//   - When the primary starts to forward the alerts of this site, the peer keeps pulling here until it has everything
//     that was in the stream at that time (startRelay, finishRelay).
//   - When the primary stops forwarding them, the peer gets new consumers. They start at a position up to which it
//     certainly has everything (endRelay).
//
// If the peer gets an alert both ways, it drops the second copy. It learns its route from the gossip of this site.
// Consumers are created before the gossip announces them, and deleted afterwards.
func (a admitter) applyRoute(ctx context.Context, peer federation.SiteID, p peerState, existing consumers) (err error) {
	isChanged := p.forwards != p.wasForwarded // so that the gossip must announce it
	switch {
	case p.isRevoked && p.hasConsumers:
		return backlog.Delete(ctx, a.bus, peer)
	case p.isRevoked:
		return nil
	case p.isRelayed && !p.hasRelay:
		var finished bool
		finished, err = a.startRelay(ctx, peer, p.route, existing)
		isChanged = isChanged || finished
	case p.isRelayed && p.relay.Direct:
		var finished bool
		finished, err = a.finishRelay(ctx, p.relay, p.route, existing)
		isChanged = isChanged || finished
	case p.isRelayed && p.hasConsumers: // of direct mode, or another replica has just created them
		err = backlog.Delete(ctx, a.bus, peer)
	case p.isRelayed:
	case p.hasRelay:
		isChanged, err = true, a.endRelay(ctx, p.relay, p.route, existing)
	default:
		err = a.ensureConsumers(ctx, peer, p.route, existing, position{})
	}
	if err != nil || !isChanged {
		return err
	}
	if p.forwards != p.wasForwarded {
		// Only now, because the consumers must include forwarded alerts before a peer relies on them.
		if err := a.store.SetForwarding(ctx, peer, p.forwards, a.now()); err != nil {
			return err
		}
	}
	return extrabeat.Ask(a.bus, extrabeat.Now, extrabeat.ToAll)
}

// startRelay starts relay mode for a peer and records the end of the stream. The peer still pulls the alerts up to this
// position from this site. If the stream never had an alert, the change is finished at once. A new site therefore does
// not create and delete two consumers for each peer.
func (a admitter) startRelay(ctx context.Context, peer federation.SiteID, r route,
	existing consumers) (finished bool, err error) {
	alerts, err := a.bus.JetStream().Stream(ctx, subject.AlertStream(a.bus.Site().ID))
	if err != nil {
		return false, err
	}
	last := alerts.CachedInfo().State.LastSeq
	relay := meshdb.RelayedPeer{Peer: peer, Since: a.now(), Sequence: last, Direct: last > 0}
	if relay.Direct {
		if err := a.ensureConsumers(ctx, peer, r, existing, position{}); err != nil {
			return false, err
		}
	}
	return !relay.Direct, a.store.StartRelaying(ctx, relay)
}

// finishRelay deletes the consumers of a peer once it has pulled all alerts up to the recorded end of the stream.
func (a admitter) finishRelay(ctx context.Context, relay meshdb.RelayedPeer, r route,
	existing consumers) (finished bool, err error) {
	if err := a.ensureConsumers(ctx, relay.Peer, r, existing, position{}); err != nil {
		return false, err
	}
	for _, lane := range subject.AlertConsumers(relay.Peer) {
		info := existing[lane.Consumer]
		if info == nil { // created just now, so the peer has not pulled from it
			return false, nil
		}
		if info.AckFloor.Stream < relay.Sequence && info.NumPending+uint64(info.NumAckPending) > 0 {
			return false, nil
		}
	}
	if err := backlog.Delete(ctx, a.bus, relay.Peer); err != nil {
		return false, err
	}
	return true, a.store.FinishDirect(ctx, relay.Peer)
}

// endRelay returns a peer to direct mode: it creates the consumers of the peer and deletes its relay record.
func (a admitter) endRelay(ctx context.Context, relay meshdb.RelayedPeer, r route, existing consumers) error {
	from, err := a.resumePosition(ctx, relay)
	if err != nil {
		return err
	}
	if err := a.ensureConsumers(ctx, relay.Peer, r, existing, from); err != nil {
		return err
	}
	return a.store.StopRelaying(ctx, relay.Peer)
}

// resumePosition returns the position up to which a relayed peer certainly has all alerts: the time of the last
// reconciliation that found nothing missing or, if there was none, the position at which the relay started.
func (a admitter) resumePosition(ctx context.Context, relay meshdb.RelayedPeer) (position, error) {
	alerts, err := a.bus.JetStream().Stream(ctx, subject.AlertStream(a.bus.Site().ID))
	if err != nil {
		return position{}, err
	}
	// A recreated stream starts again at 1. If it went back, a consumer beyond its end would skip new alerts.
	if info := alerts.CachedInfo(); info.Created.After(relay.Since) || info.State.LastSeq < relay.Sequence {
		return position{}, nil
	}
	reconciliations, err := a.store.Reconciliations(ctx)
	if err != nil {
		return position{}, err
	}
	last, exists := reconciliations[deliverydb.PeerDirection{Peer: relay.Peer, Direction: federation.Outbound}]
	if exists && last.Lost+last.Pending == 0 {
		complete := last.At // by the clock of this site, whereas Until is by the clock of the peer
		if last.Until.Before(complete) {
			complete = last.Until
		}
		if complete = complete.Add(-overlap); complete.After(relay.Since) {
			return position{at: complete.UTC()}, nil
		}
	}
	return position{sequence: relay.Sequence + 1}, nil
}
