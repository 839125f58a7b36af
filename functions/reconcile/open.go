package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains both sides of the step for old alerts that are still open. They may not have changed for months,
// so a site that joins, or that a wider gate admits, lists them all once.

// needsOpen reports whether this site may lack open alerts of an origin that have not changed since it was last
// complete. answer is that of the origin to the digests.
func (r reconciler) needsOpen(ctx context.Context, o origin, answer ask.DigestAnswer) (bool, error) {
	if !answer.ListsOpen {
		return false, nil
	}
	complete, _, err := r.store.LastCatchUp(ctx, o.id)
	if err != nil {
		return false, err
	}
	if complete.IsZero() { // also after an upgrade from 0.5.0 or older, which alone must send nothing
		last, err := r.store.LastReconciliation(ctx, o.id, federation.Inbound)
		return last.At.IsZero() || o.joinedAt.After(r.backfillStart()), err
	}
	gates, err := r.store.PeerGates(ctx)
	hasNewGate := slices.ContainsFunc(gates, func(g policydb.PeerGate) bool {
		return g.Peer == o.id && g.Direction == federation.Inbound && g.UpdatedAt.After(complete)
	})
	return hasNewGate || answer.WidenedAt.After(complete), err
}

// compareOpen requests the open alerts that this site lacks, newest first, and counts those beyond [absence.MaxOpen].
func (c *oldAlerts) compareOpen(ctx context.Context) error {
	q := absence.OpenQuery{Before: federation.Mark{At: c.result.From}}
	for {
		page, err := call(ctx, c.reconciler, c.origin.id, absence.Open(c.bus.Site().ID), q)
		if err != nil {
			return err
		}
		if err := c.comparePage(ctx, page.Alerts, true); err != nil {
			return err
		}
		if page.Omitted != nil {
			c.widenGap(page.Omitted.From)
			c.widenGap(page.Omitted.Until)
			c.gap.Open = page.Omitted.Open
		}
		if page.Next == nil {
			return nil
		}
		if q.Listed += len(page.Alerts); len(page.Alerts) == 0 || q.Listed > absence.MaxOpen {
			return fault.New(fault.Invalid, "the list of the open alerts of %s does not end", c.origin.id)
		}
		q.Before = *page.Next
	}
}

// compareExcluded unmarks the copies that the gate of the origin admits again, and requests their changes.
func (c *oldAlerts) compareExcluded(ctx context.Context) error {
	copies, err := c.store.ExcludedCopies(ctx, c.origin.id)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(copies, ask.MaxHeld/2) {
		page, err := c.request(ctx, federation.Mark{At: c.since}, some)
		if err != nil {
			return err
		}
		if err := c.store.UnmarkExcluded(ctx, c.origin.id, page.Admitted); err != nil {
			return err
		}
	}
	return nil
}

// listOpen returns the next open alerts that a peer may get.
func (r reconciler) listOpen(ctx context.Context, q absence.OpenQuery) (page absence.OpenPage, err error) {
	to, err := r.routedReceiver(ctx)
	if err != nil {
		return page, err
	}
	if to.gate.IsForOlderPeer() { // it has been upgraded, but its heartbeat has not arrived yet
		return page, ask.OlderPeerError(r.bus.Site().ID, to.peer)
	}
	sees := federation.PeerAudience(to.gate.WithoutHold()).Sees
	left := absence.MaxOpen - q.Listed
	var listed []federation.Alert
	err = r.store.EachOpenShared(ctx, q.Before, func(a federation.Alert) (wantsMore bool) {
		switch {
		case !sees(a):
		case len(listed) == left:
			page.Omitted = omit(page.Omitted, a.CreatedAt)
		case len(listed) == ask.MaxHeld:
			page.Next = new(listed[len(listed)-1].Held().Mark())
		default:
			listed = append(listed, a)
		}
		return page.Next == nil
	})
	if err != nil {
		return page, err
	}
	severities := map[string]federation.Severity{}
	for _, a := range listed {
		page.Alerts, severities[a.ID] = append(page.Alerts, absence.Change{Held: a.Held(), IsForAll: true}), a.SharedSeverity
	}
	return page, r.markPending(ctx, to, page.Alerts, severities)
}

// omit adds an alert to a gap, which may be nil. The alert is older than the others.
func omit(gap *federation.DeliveryGap, raisedAt time.Time) *federation.DeliveryGap {
	if gap == nil {
		gap = &federation.DeliveryGap{Until: raisedAt}
	}
	gap.From = raisedAt
	gap.Open++
	return gap
}
