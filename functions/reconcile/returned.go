package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the origin's side of the step in which a peer returns lost alerts.

// wholeCopiesFirst is the time in which the peers with whole copies return the alerts that this site has lost.
const wholeCopiesFirst = 45 * time.Second

// withIncomplete returns the IDs of the lost alerts, and of those copies of a peer that may have newer content than
// another peer has returned; see [federation.Alert.MayLackContent]. The versions do not show this, so a recovery asks
// each peer. Call it after the lost alerts were read, so that it finds an alert that returns in between.
func (r reconciler) withIncomplete(ctx context.Context, peer federation.SiteID, lost []string,
	copies []federation.Held) ([]string, error) {
	if len(copies) == 0 {
		return lost, nil
	}
	isAwaited, err := r.recovery.AwaitsReturn(ctx, peer)
	if err != nil || !isAwaited {
		return lost, err
	}
	var incomplete []string
	err = r.store.LocalStates(ctx, idsOf(copies), func(a federation.Alert, _ bool) {
		if a.MayLackContent() && !slices.Contains(lost, a.ID) {
			incomplete = append(incomplete, a.ID)
		}
	})
	if err != nil {
		return nil, err
	}
	incomplete, err = r.withoutErased(ctx, incomplete)
	return slices.Concat(lost, incomplete), err
}

// withoutErased returns the IDs of the alerts that a peer should return: both results of [reconciler.splitErased].
func (r reconciler) withoutErased(ctx context.Context, ids []string) ([]string, error) {
	intact, unshared, err := r.splitErased(ctx, ids)
	return slices.Concat(intact, unshared), err
}

// splitErased returns the IDs of the alerts that are not erased, and of the erased ones that this site has no record of
// sharing. The return of the latter shows that the peers need the erasure too.
func (r reconciler) splitErased(ctx context.Context, ids []string) (intact, unshared []string, err error) {
	intact, err = r.store.WithoutErasedAlerts(ctx, r.bus.Site().ID, ids)
	if err != nil || len(intact) == len(ids) {
		return intact, nil, err
	}
	err = r.store.LocalStates(ctx, ids, func(a federation.Alert, isDeleted bool) {
		if !isDeleted && !a.MayHaveLeft() && !slices.Contains(intact, a.ID) {
			unshared = append(unshared, a.ID)
		}
	})
	return intact, unshared, err
}

// recoverAlerts stores alerts that this site has lost and that a peer returns. This happens after this site has
// restored an older database.
func (r reconciler) recoverAlerts(ctx context.Context, q ask.ReturnedAlerts) (ask.None, error) {
	from, err := r.askingReceiver(ctx)
	if err != nil {
		return ask.None{}, err
	}
	if err := r.checkBeforeReturn(ctx, from.peer); err != nil {
		return ask.None{}, err
	}
	returned, err := r.verifyReturned(ctx, from, q.Items)
	if err != nil || len(returned) == 0 {
		return ask.None{}, err
	}
	if err := r.recovery.BeforeReturn(ctx, returned); err != nil {
		return ask.None{}, err
	}
	if err := r.awaitWholeCopies(ctx, from); err != nil {
		return ask.None{}, err
	}
	n, err := r.store.RecoverAlerts(ctx, r.bus.Site().ID, returned, r.now(), from.gate.StripIOCs...)
	if err != nil {
		return ask.None{}, err
	}
	wakeErr := r.bus.Wake(ask.Erasures) // a return can extend an erasure, also if it changes no alert
	if n == 0 {
		return ask.None{}, wakeErr
	}
	r.log.InfoContext(ctx, "alerts recovered", "peer", from.peer, "alerts", n)
	return ask.None{}, errors.Join(wakeErr, r.recovery.Count(ctx, from.peer, n), r.bus.Wake(ask.AlertRelay))
}

// verifyReturned returns those alerts that this site has shared in the returned form.
func (r reconciler) verifyReturned(ctx context.Context, from receiver,
	alerts []federation.SharedAlert) ([]federation.Record, error) {
	rules, err := r.store.CompareGates(ctx, r.bus.Site().ID, from.gates, r.now())
	if err != nil {
		return nil, err
	}
	var verified []federation.Record
	for _, s := range alerts {
		if !r.bus.IsOwnAlert(s) {
			r.log.WarnContext(ctx, "returned alert rejected, because this site has not shared it in this form",
				"peer", from.peer, "alert", s.OriginID, "version", s.AlertVersion)
			continue
		}
		if s.LastContent != nil && (s.Retraction == nil || !r.bus.IsOwnAlert(s.BeforeRetraction())) {
			s.LastContent = nil
		}
		record, err := s.Recovered(from.peer, rules.ProvenSeverity(from.peer, s.RaisedAt))
		if err != nil {
			return nil, fmt.Errorf("decoding a returned alert: %w", err)
		}
		verified = append(verified, record)
	}
	return verified, nil
}

// awaitWholeCopies returns an error while it is too early for the copies of a peer, because other peers have got IOCs
// that it lacks. The first returned copy of a version counts. The error keeps the peer from concluding the
// reconciliation, so the recovery still waits for it, and it returns its copies again.
func (r reconciler) awaitWholeCopies(ctx context.Context, from receiver) error {
	hasMore := func(g federation.Gate) bool {
		return slices.ContainsFunc(from.gate.StripIOCs, federation.PeerAudience(g).SeesType)
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(from.gates.Peers)), hasMore) {
		return nil
	}
	first, err := r.recovery.FirstStrippedReturn(ctx)
	if err != nil || r.now().Sub(first).Abs() >= wholeCopiesFirst {
		return err
	}
	return fault.New(fault.Unavailable, "%s first waits for the peers that have all IOCs", r.bus.Site().ID)
}
