package reconcile

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the step for the alerts that are older than the backfill period. A site compares only those that
// have changed since it was last complete, and those that still need work. The origin's side is in changes.go.

// gapShownFor is the time for which a site shows which closed alerts it has missed.
const gapShownFor = 30 * 24 * time.Hour

// oldAlerts is one comparison of the old alerts of an origin.
type oldAlerts struct {
	reconciler
	origin origin
	since  time.Time
	result *federation.Reconciliation // of the backfill period; the missing old alerts are added
	gap    *federation.DeliveryGap
}

// compareOld requests the changes of old alerts that this site has missed, and stores what it lacks for good. It
// does nothing soon after its last run, unless the origin is recovering, or this site needs the open alerts.
func (r reconciler) compareOld(ctx context.Context, o origin, isRecovering, needsOpen bool,
	result *federation.Reconciliation) (err error) {
	c := oldAlerts{reconciler: r, origin: o, result: result}
	c.since, c.gap, err = r.store.LastCatchUp(ctx, o.id)
	switch {
	case c.gap == nil:
		c.since = cmp.Or(c.since, o.ownJoin)
	case c.gap.Closed+c.gap.Open == 0: // version 0.6.0 has stored it for an older origin, which can now fill it
		c.since, c.gap = c.gap.From, nil
	case r.now().Sub(c.gap.FoundAt) > gapShownFor:
		c.gap = nil
	}
	hasWrongClock := result.From.After(result.Until)
	isRecent := result.Until.Sub(c.since).Abs() < fullInterval/2
	if err != nil || hasWrongClock || (isRecent && !isRecovering && !needsOpen) {
		return err
	}
	if c.since.After(result.Until) { // a clock was ahead
		c.since = result.From
	}
	complete, recent, begun := result.Until, result.Lost+result.Pending, r.now()
	if err := c.compareAll(ctx); err != nil || result.Lost+result.Pending > recent {
		return err // the next reconciliation repeats it
	}
	if needsOpen { // after the changes, because the alerts from an absence are news
		if err := cmp.Or(c.compareExcluded(ctx), c.compareOpen(ctx)); err != nil || result.Lost+result.Pending > recent {
			return err
		}
	}
	if recent > 0 { // these may become old before they arrive
		complete = later(c.since, result.From)
	}
	if c.gap != nil && !c.gap.FoundAt.Before(begun) {
		r.log.WarnContext(ctx, "alerts missed during a long absence", "peer", o.id, "gap", c.gap.String())
	}
	return r.store.RecordCatchUp(ctx, o.id, complete, c.gap)
}

func (c *oldAlerts) compareAll(ctx context.Context) error {
	var lostSince time.Time
	missing := c.result.Lost + c.result.Pending
	for after := (federation.Mark{At: c.since}); ; {
		page, err := c.request(ctx, after, nil)
		if err != nil {
			return err
		}
		takenBack, err := c.store.CopiesByHash(ctx, c.origin.id, page.TakenBack, c.result.From)
		if err := cmp.Or(err, c.compareEach(ctx, takenBack)); err != nil {
			return err
		}
		if lostSince = cmp.Or(lostSince, page.LostSince); page.Next == nil {
			break
		}
		if page.Next.Compare(after) <= 0 {
			return fault.New(fault.Invalid, "the changes of %s do not advance beyond %s", c.origin.id, page.Next.At)
		}
		after = *page.Next
	}
	if c.result.Lost+c.result.Pending > missing && lostSince.IsZero() { // the copies are about to change
		return nil
	}
	// A gate or an older version can have hidden the closure of an alert that is still in the queue.
	copies, err := c.store.OpenCopies(ctx, c.origin.id, c.result.From)
	err = cmp.Or(err, c.compareEach(ctx, copies))
	for after, more := (federation.Mark{At: lostSince.Add(-time.Hour)}), !lostSince.IsZero(); more && err == nil; {
		copies, after, err = c.store.ChangedCopies(ctx, c.origin.id, c.result.From, after) // the hour is for the clocks
		more, err = len(copies) > 0, cmp.Or(err, c.compareEach(ctx, copies))
	}
	return err
}

func (c *oldAlerts) compareEach(ctx context.Context, copies []federation.Held) error {
	for some := range slices.Chunk(copies, ask.MaxHeld/2) {
		if _, err := c.request(ctx, federation.Mark{At: c.since}, some); err != nil {
			return err
		}
	}
	return nil
}

// request handles one page of the changes after a position, or the changes of some copies.
func (c *oldAlerts) request(ctx context.Context, after federation.Mark,
	copies []federation.Held) (absence.Page, error) {
	page, err := call(ctx, c.reconciler, c.origin.id, absence.Changes(c.bus.Site().ID), absence.Query{
		RaisedBefore: c.result.From, Changed: federation.Span{After: after, Until: c.result.Until}, Copies: copies,
	})
	if err != nil {
		return page, err
	}
	return page, cmp.Or(c.comparePage(ctx, page.Changes, false), c.returnLost(ctx, c.origin.id, page.Lost))
}

func (c *oldAlerts) comparePage(ctx context.Context, changes []absence.Change, areBackfilled bool) error {
	ids := make([]string, len(changes))
	for i, change := range changes {
		ids[i] = change.ID
	}
	stored, err := c.store.ReceivedVersions(ctx, c.origin.id, ids)
	if err != nil {
		return err
	}
	var missing []federation.Held
	for _, change := range changes {
		switch have, isKnown := stored[change.ID]; {
		case have.Version >= change.Version, !isKnown && change.IsRetracted:
		case change.IsPending:
			c.result.Pending++
		case !isKnown && !change.IsForAll:
			if !change.RaisedAt.Before(c.since) {
				c.widenGap(change.RaisedAt)
				c.gap.Closed++
			}
		case slices.Contains(federation.ClosedStatuses(), change.DeletedAs):
			err := c.store.SettleDeleted(ctx, c.bus.Site().ID, c.origin.id, change.ID, change.DeletedAs, c.now())
			if err := cmp.Or(err, c.bus.Wake(ask.AlertRelay)); err != nil {
				return err
			}
		default:
			missing = append(missing, change.Held)
		}
	}
	return c.requestMissing(ctx, c.origin, missing, areBackfilled, c.result)
}

// widenGap makes the gap contain a time.
func (c *oldAlerts) widenGap(at time.Time) {
	if c.gap = cmp.Or(c.gap, &federation.DeliveryGap{From: at}); at.Before(c.gap.From) {
		c.gap.From = at
	}
	c.gap.Until, c.gap.FoundAt = later(c.gap.Until, at), c.now().UTC()
}
