package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// This file contains the steps with which a site gets the last alerts of an origin that is away.

const (
	// After a link has changed, the site makes up to lostAttempts attempts. The pause before each doubles, and begins with
	// lostDelay, because the other links often change a moment later.
	lostDelay    = time.Second
	lostAttempts = 4
	// fetchBatch is the number of alerts that one request names.
	fetchBatch = 100
	// warnAfter is the number of failed comparisons in a row after which the site logs a warning.
	warnAfter = lostAttempts + 1
)

// errNotStored marks the failure of this site to store messages that it has fetched.
var errNotStored = errors.New("storing fetched alerts")

// lostState contains what this replica has done about absent origins. Another replica repeats it.
type lostState struct {
	running sync.Mutex
	// compared has the time at which the whole backfill period was last compared. running guards it.
	compared map[holding]time.Time
	// failures counts the comparisons that have failed in a row. running guards it.
	failures map[holding]int

	catchingUp sync.Mutex
	caughtUp   atomic.Pointer[caughtUp]
}

// holding is a site that may have signed messages of an origin.
type holding struct{ origin, holder federation.SiteID }

// caughtUp says when a hub has last asked its peers for the retractions of an origin.
type caughtUp struct {
	origin federation.SiteID
	at     time.Time
}

func (r reconciler) onLinksChanged(ctx context.Context, _ []function.Received[federation.Event]) error {
	peers, err := r.store.Peers(ctx, r.bus.Site().ID)
	pause := lostDelay + pace.Pause(len(peers))
	for attempt := 0; attempt < lostAttempts && err == nil && backoff.Sleep(ctx, pause<<attempt) == nil; attempt++ {
		var isComplete bool
		if err = r.awaitAbsence(ctx); err != nil || ctx.Err() != nil {
			break
		}
		if isComplete, err = r.compareLost(ctx, true); isComplete {
			break
		}
	}
	return err
}

// awaitAbsence waits while the only origins that are away may still return in a moment.
func (r reconciler) awaitAbsence(ctx context.Context) error {
	p, next, err := r.absence(ctx)
	if err == nil && len(p.Away) == 0 && next > 0 {
		_ = backoff.Sleep(ctx, min(next, pace.Idle)) // the caller checks ctx
	}
	return err
}

// absence returns the presence without the origins that have only just gone, and the time until the next one counts.
func (r reconciler) absence(ctx context.Context) (p audience.Presence, next time.Duration, err error) {
	if p, err = r.store.Presence(ctx, r.bus.Site().ID); err == nil {
		p.Away, next, err = r.store.Absent(ctx, r.bus.Site().ID, p, r.now())
	}
	return p, next, err
}

func (r reconciler) reconcileLost(ctx context.Context) error {
	_, err := r.compareLost(ctx, false)
	return err
}

// compareLost gets the missing alerts of each absent origin from the reachable hubs. A hub also gets the retractions
// from the other sites. The result isComplete is false if one of them could not answer yet. With onlyNew, it skips
// the comparisons that have succeeded before, so that each further changed link does not repeat them.
func (r reconciler) compareLost(ctx context.Context, onlyNew bool) (isComplete bool, failed error) {
	if !r.lost.running.TryLock() {
		return false, nil
	}
	defer r.lost.running.Unlock()
	own, before, failures := r.bus.Site().ID, r.lost.compared, r.lost.failures
	r.lost.compared, r.lost.failures = map[holding]time.Time{}, map[holding]int{}
	p, next, err := r.absence(ctx)
	if err != nil || len(p.Away) == 0 || len(p.Present) == 0 {
		return next == 0, err
	}
	sites, err := r.store.Sites(ctx, own)
	if err != nil {
		return false, err
	}
	isHub := map[federation.SiteID]bool{}
	for _, s := range sites {
		isHub[s.ID] = lostsite.IsHub(s)
	}
	isComplete = next == 0
	for _, holder := range p.Present {
		if !isHub[holder] && !isHub[own] {
			continue
		}
		for _, origin := range p.Away {
			key := holding{origin, holder}
			if at, isDone := before[key]; isDone && onlyNew {
				r.lost.compared[key] = at
				continue
			}
			at, err := r.compareWith(ctx, key, isHub[holder], before[key])
			switch {
			case err == nil:
				r.lost.compared[key] = at
			case isTemporary(err):
				isComplete = false
				if r.lost.failures[key] = failures[key] + 1; r.lost.failures[key] == warnAfter && isHub[holder] {
					r.log.WarnContext(ctx, "hub does not return the alerts of an absent site", "peer", holder,
						"origin", origin, "error", err)
				}
			default:
				failed = errors.Join(failed, fmt.Errorf("reconciling the alerts of %s with %s: %w", origin, holder, err))
			}
			if fault.Is(err, fault.Timeout) { // its other answers would be late too
				break
			}
		}
	}
	return isComplete, failed
}

// compareWith compares the whole backfill period once per fullInterval, and otherwise the last hours with a hub. It
// returns the time of the last whole comparison.
func (r reconciler) compareWith(ctx context.Context, h holding, isHub bool, last time.Time) (time.Time, error) {
	q := lostsite.Query{Origin: h.origin, Span: r.since(r.backfillStart()), OnlyRetractions: !isHub}
	switch {
	case time.Since(last) >= fullInterval:
		last = time.Now()
	case !isHub:
		return last, nil
	default:
		q.Span = r.since(later(r.now().UTC().Add(-recentPeriod), r.backfillStart()))
	}
	return last, r.fetchLost(ctx, h.holder, q)
}

// since returns the span from a time on. It includes the future, because the clock of an origin may be ahead.
func (r reconciler) since(from time.Time) federation.Span {
	return federation.Span{After: federation.Mark{At: from}, Until: r.future().Until}
}

// fetchLost gets the selected alerts that this site lacks from a holder, the last hour first.
func (r reconciler) fetchLost(ctx context.Context, holder federation.SiteID, q lostsite.Query) error {
	there, err := callHolder(ctx, r, holder, lostsite.Digests, q)
	if err != nil || len(there) == 0 {
		return err
	}
	here, retracted, err := r.digestLost(ctx, q)
	if err != nil {
		return err
	}
	whole := q.Span
	f := fetcher{reconciler: r, holder: holder, retracted: retracted}
	for _, hour := range slices.Backward(digest.Differ(there, here)) {
		if q.Span = digest.HourSpan(hour, whole.After.At, whole.Until); there[hour].Count > 0 && err == nil {
			err = f.fetchSpan(ctx, q)
		}
	}
	if f.fetched > 0 {
		r.log.InfoContext(ctx, "alerts of an absent site fetched", "origin", q.Origin, "peer", holder, "alerts", f.fetched)
	}
	return cmp.Or(err, f.rejection)
}

func callHolder[Res any](ctx context.Context, r reconciler, holder federation.SiteID,
	step func(federation.SiteID) ask.Endpoint[lostsite.Query, Res], q lostsite.Query) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*stepTimeout) // the holder may wait for a step of its own
	defer cancel()
	return function.Ask(ctx, r.bus, holder, step(r.bus.Site().ID), q)
}

// digestLost returns the digests of the selected alerts at this site, and the versions of the retractions by alert.
// Retractions count also if this site has never had their alert.
func (r reconciler) digestLost(ctx context.Context, q lostsite.Query) (federation.Digests, map[string]int, error) {
	own, digests, retracted := r.bus.Site().ID, federation.Digests{}, map[string]int{}
	selected := audiencedb.SignedQuery{Own: own, Origin: q.Origin, Peer: own, OnlyRetractions: true}
	err := r.store.EachSigned(ctx, selected, q.Span, func(h federation.Held) bool {
		digest.Add(digests, h)
		retracted[h.ID] = h.Version
		return true
	})
	if err != nil || q.OnlyRetractions {
		return digests, retracted, err
	}
	return digests, retracted, r.store.EachReceived(ctx, q.Origin, q.Span, 0, func(h federation.Held) {
		if h.Version > retracted[h.ID] {
			digest.Add(digests, h)
		}
	})
}

// fetcher gets alerts of one origin from one holder.
type fetcher struct {
	reconciler
	holder    federation.SiteID
	retracted map[string]int
	fetched   int
	rejection error // of the last messages that were not valid; they must not stop the others
}

// fetchSpan lists the alerts of a span page by page, and fetches the missing ones.
func (f *fetcher) fetchSpan(ctx context.Context, q lostsite.Query) error {
	for {
		page, err := callHolder(ctx, f.reconciler, f.holder, lostsite.List, q)
		if err != nil {
			return err
		}
		stored, err := f.store.ReceivedVersions(ctx, q.Origin, idsOf(page.Held))
		if err != nil {
			return err
		}
		missing := slices.DeleteFunc(page.Held, func(h federation.Held) bool {
			return h.Version <= max(stored[h.ID].Version, f.retracted[h.ID])
		})
		if err := f.fetch(ctx, q, missing); err != nil || page.Upto == nil {
			return err
		}
		if page.Upto.Compare(q.Span.After) <= 0 {
			return fault.New(fault.Invalid, "the list of %s does not advance beyond %s", f.holder, q.Span.After.At)
		}
		q.Span.After = *page.Upto
	}
}

// fetch gets the messages about alerts, and lets alertsink store them.
func (f *fetcher) fetch(ctx context.Context, q lostsite.Query, missing []federation.Held) error {
	for len(missing) > 0 {
		q.Alerts = missing[:min(len(missing), fetchBatch)]
		answer, err := callHolder(ctx, f.reconciler, f.holder, lostsite.Fetch, q)
		if err != nil {
			return err
		}
		delivery := lostsite.Delivery{Origin: q.Origin, From: f.holder, Messages: answer.Messages}
		switch _, err := call(ctx, f.reconciler, f.bus.Site().ID, lostsite.Receive, delivery); {
		case fault.Is(err, fault.Forbidden):
			f.rejection = err
		case err != nil:
			return fmt.Errorf("%w: %w", errNotStored, err)
		default:
			f.fetched += len(answer.Messages)
		}
		missing = missing[min(max(answer.Handled, 1), len(q.Alerts)):]
	}
	return nil
}
