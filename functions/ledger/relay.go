package ledger

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// maxRequests limits the number of peers that are asked about an alert at the same time.
const maxRequests = 64

// relayedOutbound returns the delivery to a peer that gets this site's alerts from the primary. An acknowledgement by
// the primary does not prove that the peer has an alert. So the figures come from the last reconciliation, and alerts
// that were raised since then are pending.
func (l ledger) relayedOutbound(ctx context.Context, s snapshot, peer federation.SiteID) (federation.Delivery, error) {
	d := federation.Delivery{Peer: peer, Direction: federation.Outbound, PassedBy: s.routes.Primary, Reachable: true}
	r, found := s.reconciliation(peer, federation.Outbound)
	if !found {
		d.Detail = fmt.Sprintf("no reconciliation with %s yet", peer)
		return d, nil
	}
	// Alerts with a later time were raised while the clock was ahead. The reconciliation has compared them too.
	newer, oldest, err := l.store.CountSharedBetween(ctx, r.Until, l.now(), s.relayedSeverities)
	if err != nil {
		return d, err
	}
	missing := r.Lost + r.Pending
	stored, pending := max(r.Compared-missing-r.Refused, 0), missing+newer
	acknowledged := stored + r.Refused
	d.ProvedUntil, d.Stored, d.Refused, d.Acknowledged = &r.Until, &stored, &r.Refused, &acknowledged
	d.Pending, d.Shared = &pending, new(acknowledged+pending)
	if missing > 0 { // missing alerts are older than those raised since the reconciliation
		oldest = new(cmp.Or(r.MissingSince, r.Until)) // older versions of this site did not store MissingSince
	}
	l.setOldestPending(&d, oldest)
	return d, nil
}

// relayedInbound returns the delivery of a peer's alerts that this site gets from the primary. stored is the number of
// the peer's alerts in the local database. Alerts that are pending at the primary are not included; the delivery of the
// primary to this site contains them.
func (s snapshot) relayedInbound(peer federation.SiteID, stored int, primaryReachable bool) federation.Delivery {
	d := federation.Delivery{
		Peer: peer, Direction: federation.Inbound, PassedBy: s.routes.Primary, Reachable: primaryReachable, Stored: &stored,
	}
	if !primaryReachable {
		d.Detail = fmt.Sprintf("%s does not answer", s.routes.Primary)
	}
	if r, found := s.reconciliation(peer, federation.Inbound); found {
		d.ProvedUntil = &r.Until
	}
	return d
}

// reception is the answer of a peer that was asked whether it has an alert.
type reception struct {
	ask.Reception // zero if the peer does not have the alert
	answered      bool
}

// askPeers asks peers whether they have an alert of this site. Peers that do not answer are missing from the result.
func (l ledger) askPeers(ctx context.Context, peers []federation.SiteID, id string) map[federation.SiteID]reception {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var (
		receptions = map[federation.SiteID]reception{}
		mu         sync.Mutex
		requests   sync.WaitGroup
		slots      = make(chan struct{}, maxRequests)
	)
	for _, p := range peers {
		slots <- struct{}{}
		requests.Go(func() {
			defer func() { <-slots }()
			endpoint := ask.ReconcileHeld(l.bus.Site().ID)
			answer, err := function.Ask(ctx, l.bus, p, endpoint, ask.AlertIDs{IDs: []string{id}})
			if err != nil {
				return
			}
			r := reception{answered: true}
			for _, item := range answer.Items {
				if item.ID == id {
					r.Reception = item
				}
			}
			mu.Lock()
			defer mu.Unlock()
			receptions[p] = r
		})
	}
	requests.Wait()
	return receptions
}

// relayedState returns the state of an alert for a peer that gets it from the primary, and the reason for this state.
// The gate for the peer must admit the alert. The answer of the peer or the last reconciliation proves the delivery.
func (l ledger) relayedState(ctx context.Context, a federation.Alert, gate federation.Gate, s snapshot,
	peer federation.SiteID, r reception) (federation.DeliveryState, string, error) {
	sharing, err := l.sharing(ctx, gate, a, peer)
	if err != nil {
		return "", "", err
	}
	inStream, err := s.alerts.holds(ctx, sharing)
	if err != nil {
		return "", "", err
	}
	last, _ := s.reconciliation(peer, federation.Outbound)
	state, reason := judgeRelayed(a, sharing, inStream, s.routes.Primary, peer, r, last)
	return state, reason, nil
}

func judgeRelayed(a federation.Alert, s outboxdb.Sharing, inStream bool, primary, peer federation.SiteID, r reception,
	last federation.Reconciliation) (state federation.DeliveryState, reason string) {
	switch {
	case r.Version >= a.Version && r.Refused:
		return federation.DeliveryRejected, cleanReason(r.Reason)
	case r.Version >= a.Version:
		return federation.DeliveryStored, fmt.Sprintf("confirmed by %s", peer)
	case r.answered && r.Version == 0 && a.Withheld():
		return federation.DeliveryNotShared, fmt.Sprintf("retracted, and %s never had it", peer)
	case s.Waiting:
		return federation.DeliveryQueued, inOutbox
	case s.Sequence == 0:
		return federation.DeliveryUnknown, notRecorded
	case r.answered && inStream:
		return federation.DeliveryQueued, fmt.Sprintf("%s forwards it; %s does not have it yet", primary, peer)
	case r.answered:
		return federation.DeliveryUnknown, fmt.Sprintf(
			"no longer in the stream, and %s does not have it: it deleted the alert, or reconciliation will send it again", peer)
	case last.Proves(a.CreatedAt, s.PublishedAt):
		return federation.DeliveryStored, fmt.Sprintf("proved by the last reconciliation; %s does not answer now", peer)
	case !inStream:
		return federation.DeliveryUnknown, fmt.Sprintf("no longer in the stream, and %s does not answer", peer)
	}
	return federation.DeliveryQueued, fmt.Sprintf(
		"%s forwards it; %s does not answer, and no reconciliation proves the delivery", primary, peer)
}
