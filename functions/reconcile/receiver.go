package reconcile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file contains the steps of the site that requests missing alerts. Those of the origin are in origin.go.

const (
	// reachTimeout limits the check whether a peer is reachable, so that an unreachable peer hardly delays the
	// reconciliation with the others.
	reachTimeout = time.Second
	// stepTimeout limits each request to a reachable peer.
	stepTimeout = 8 * time.Second
	// returnBatch is the maximum number of lost alerts that are read together before they are returned to their origin.
	returnBatch = 50
	// returnBytes is the maximum total size of several alerts that are returned in one request. A single alert may be
	// larger.
	returnBytes = 256 << 10
)

// reconcile reconciles the alerts that an origin has raised since the given time. It is no error if the origin is
// unreachable or does not know this site yet, or if the function stops: another reconciliation follows.
func (r reconciler) reconcile(ctx context.Context, o origin, from time.Time) error {
	reachCtx, cancel := context.WithTimeout(ctx, reachTimeout)
	reached, err := r.bus.Reaches(reachCtx, o.id)
	cancel()
	if !reached {
		r.log.DebugContext(ctx, "peer unreachable, skipping reconciliation", "peer", o.id, "error", err)
		return nil
	}
	if _, err = r.exchangeToken(ctx, o); err == nil {
		err = r.run(ctx, o, from)
	}
	if isTemporary(err) {
		r.log.DebugContext(ctx, "reconciliation not finished", "peer", o.id, "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("reconciling with %s: %w", o.id, err)
	}
	return nil
}

// isTemporary reports whether a later reconciliation can succeed without a person.
func isTemporary(err error) bool {
	return errors.Is(err, context.Canceled) || fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout) ||
		fault.Is(err, fault.NotFound)
}

func (r reconciler) run(ctx context.Context, o origin, from time.Time) error {
	own, until := r.bus.Site().ID, r.now().UTC().Add(-settleTime)
	digests, result, err := r.digestReceived(ctx, o.id, from, until)
	if err != nil {
		return err
	}
	question := ask.DigestQuestion{From: from, Until: until, Digests: digests}
	answer, err := call(ctx, r, o.id, ask.ReconcileDigest(own), question)
	if err != nil {
		return err
	}
	needsOpen, err := r.needsOpen(ctx, o, answer)
	if err != nil {
		return err
	}
	if start := r.backfillStart(); (answer.IsRecovering || needsOpen) && from.After(start) {
		return r.run(ctx, o, start)
	}
	result.From, result.Compared = later(from, answer.From), answer.Compared
	if !answer.Until.IsZero() && answer.Until.Before(until) {
		until, result.Until = answer.Until, answer.Until
	}
	for _, hour := range answer.Hours {
		if err := r.compareSpan(ctx, o, digest.HourSpan(hour, result.From, until), &result); err != nil {
			return err
		}
	}
	if err := r.compareSpan(ctx, o, r.future(), &result); err != nil {
		return err
	}
	// The old alerts follow the whole backfill period of one of the sites. An older origin cannot list them.
	isWholePeriod := !from.After(r.backfillStart()) || result.From.After(from)
	if isWholePeriod && answer.ListsChanges {
		if err := r.compareOld(ctx, o, answer.IsRecovering, needsOpen, &result); err != nil {
			return err
		}
	}
	result.At = r.now().UTC()
	if result.Lost > 0 {
		r.log.WarnContext(ctx, "lost alerts found", "peer", o.id, "lost", result.Lost, "resent", result.Resent)
	}
	// Report to the origin first: if that fails, nothing is stored here, and the next reconciliation reports again.
	if _, err := call(ctx, r, o.id, ask.ReconcileConclude(own), result); err != nil {
		return err
	}
	return r.store.RecordReconciliation(ctx, o.id, federation.Inbound, result)
}

// call sends the request of one step to an origin, with stepTimeout.
func call[Req, Res any](ctx context.Context, r reconciler, origin federation.SiteID, e ask.Endpoint[Req, Res],
	req Req) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return function.Ask(ctx, r.bus, origin, e, req)
}

// digestReceived returns the digests of the alerts that this site has from an origin, and a result with the numbers of
// duplicates and of rejected alerts.
func (r reconciler) digestReceived(ctx context.Context, origin federation.SiteID, from, until time.Time) (
	federation.Digests, federation.Reconciliation, error) {
	digests, result, seen := federation.Digests{}, federation.Reconciliation{Until: until}, map[string]bool{}
	span := federation.Span{After: federation.Mark{At: from}, Until: until}
	err := r.store.EachReceived(ctx, origin, span, 0, func(h federation.Held) {
		digest.Add(digests, h)
		switch {
		case h.Refused:
			result.Refused++
		case seen[h.ID]:
			result.Duplicated++
		default:
			seen[h.ID] = true
		}
	})
	return digests, result, err
}

// future returns the span of the alerts whose time is in the future, because the clock of their origin was ahead when
// it raised them. There are usually none, so this span needs no digests.
func (r reconciler) future() federation.Span {
	from := r.now().UTC().Add(settleTime)
	return federation.Span{After: federation.Mark{At: from}, Until: from.AddDate(100, 0, 0)}
}

// compareSpan compares the alerts of a span page by page, and requests the missing ones.
func (r reconciler) compareSpan(ctx context.Context, o origin, span federation.Span,
	result *federation.Reconciliation) error {
	for {
		var page federation.HeldPage
		var refused []string
		err := r.store.EachReceived(ctx, o.id, span, ask.MaxHeld, func(h federation.Held) {
			page.Held = append(page.Held, h)
			if h.Refused {
				refused = append(refused, h.ID)
			}
		})
		if err != nil {
			return err
		}
		if n := len(page.Held); n == ask.MaxHeld {
			page.Upto = new(page.Held[n-1].Mark())
		}
		question := ask.CompareQuestion{Span: span, Page: page, Refused: refused}
		answer, err := call(ctx, r, o.id, ask.ReconcileCompare(r.bus.Site().ID), question)
		if err != nil {
			return err
		}
		result.Pending, result.Extra = result.Pending+answer.Pending, result.Extra+answer.Extra
		if err := r.requestMissing(ctx, o, answer.Missing, false, result); err != nil {
			return err
		}
		if err := r.returnLost(ctx, o.id, answer.Lost); err != nil {
			return err
		}
		if err := r.store.MarkExcluded(ctx, o.id, answer.Excluded, r.now().UTC()); err != nil {
			return err
		}
		if answer.Upto == nil {
			return nil
		}
		if answer.Upto.Compare(span.After) <= 0 {
			return fault.New(fault.Invalid, "the reconciliation with %s does not advance beyond %s", o.id, span.After.At)
		}
		span.After = *answer.Upto
	}
}

// requestMissing asks the origin to send missing alerts again, except for those that arrived after the page was read.
// In relay mode, it requests nothing while the primary still has alerts for this site. The missing alerts may be among
// these, so they count as pending. It asks the primary before it reads the database, so that it finds an alert that
// arrives in between.
func (r reconciler) requestMissing(ctx context.Context, o origin, missing []federation.Held, areBackfilled bool,
	result *federation.Reconciliation) error {
	if len(missing) == 0 {
		return nil
	}
	pendingAtPrimary := o.relayed() && r.hasPending(ctx, o.primary)
	stored, err := r.store.ReceivedVersions(ctx, o.id, idsOf(missing))
	if err != nil {
		return err
	}
	var ids []string
	for _, h := range missing {
		if stored[h.ID].Version < h.Version {
			ids = append(ids, h.ID)
		}
	}
	switch {
	case len(ids) == 0:
		return nil
	case pendingAtPrimary:
		result.Pending += len(ids)
		return nil
	}
	request := ask.AlertIDs{IDs: ids, AreBackfilled: areBackfilled}
	answer, err := call(ctx, r, o.id, ask.ReconcileResend(r.bus.Site().ID), request)
	if err != nil {
		return err
	}
	result.Lost, result.Resent = result.Lost+len(ids), result.Resent+answer.Resent
	return r.recovery.Count(ctx, o.id, answer.Resent)
}

// returnLost returns alerts to their origin, which has lost them. It skips alerts without a MAC, because the origin
// could not verify them. Version 0.1.0 shares such alerts.
func (r reconciler) returnLost(ctx context.Context, origin federation.SiteID, ids []string) error {
	var (
		next ask.ReturnedAlerts
		size int
	)
	send := func() error {
		if len(next.Items) == 0 {
			return nil
		}
		_, err := call(ctx, r, origin, ask.ReconcileReturn(r.bus.Site().ID), next)
		next, size = ask.ReturnedAlerts{}, 0
		return err
	}
	for some := range slices.Chunk(ids, returnBatch) {
		alerts, err := r.store.AlertsByOrigin(ctx, origin, some)
		if err != nil {
			return err
		}
		for _, a := range alerts {
			if a.OriginMAC == "" {
				continue
			}
			s := federation.Returned(a)
			data, err := json.Marshal(s)
			if err != nil {
				return fmt.Errorf("encoding a returned alert: %w", err)
			}
			if size+len(data) > returnBytes {
				if err := send(); err != nil {
					return err
				}
			}
			next.Items, size = append(next.Items, s), size+len(data)
		}
	}
	return send()
}

func idsOf(alerts []federation.Held) []string {
	ids := make([]string, len(alerts))
	for i, h := range alerts {
		ids[i] = h.ID
	}
	return ids
}

// hasPending reports whether the primary may have alerts for this site that are not acknowledged. It returns true if
// the primary does not answer.
func (r reconciler) hasPending(ctx context.Context, primary federation.SiteID) bool {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	js, err := r.bus.JetStreamOf(primary)
	if err != nil {
		return true
	}
	for _, lane := range subject.AlertConsumers(r.bus.Site().ID) {
		c, err := js.Consumer(ctx, subject.AlertStream(primary), lane.Consumer)
		if err != nil || c.CachedInfo().NumPending > 0 || c.CachedInfo().NumAckPending > 0 {
			return true
		}
	}
	return false
}
