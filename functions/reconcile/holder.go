package reconcile

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// This file contains the steps of a site that answers in place of an origin. Those of the asking site are in lost.go.

const (
	// holderTimeout limits a step that reads all messages of an origin, or lets the site catch up.
	holderTimeout = 30 * time.Second
	// caughtUpFor is the time for which a hub relies on the retractions that it has got from its peers.
	caughtUpFor = 5 * time.Second
)

// signedFor returns the query for the messages that the asking peer may get.
func (r reconciler) signedFor(ctx context.Context, q lostsite.Query) (audiencedb.SignedQuery, error) {
	to, err := r.askingReceiver(ctx)
	return audiencedb.SignedQuery{
		Own: r.bus.Site().ID, Origin: q.Origin, Peer: to.peer,
		OnlyRetractions: q.OnlyRetractions || to.gate.IsForOlderPeer(),
	}, err
}

// signedDigests handles the first step. If this site reaches the origin, the peer is probably about to reach it too, so
// the hub saves the work.
func (r reconciler) signedDigests(ctx context.Context, q lostsite.Query) (federation.Digests, error) {
	selected, err := r.signedFor(ctx, q)
	if err != nil {
		return nil, err
	}
	p, err := r.store.Presence(ctx, selected.Own)
	if err != nil {
		return nil, err
	}
	if !q.OnlyRetractions && slices.Contains(p.Present, q.Origin) {
		return nil, fault.New(fault.Unavailable, "%s still reaches %s", selected.Own, q.Origin)
	}
	digests := federation.Digests{}
	return digests, r.store.EachSigned(ctx, selected, q.Span, func(h federation.Held) bool {
		digest.Add(digests, h)
		return true
	})
}

// listSigned handles the second step.
func (r reconciler) listSigned(ctx context.Context, q lostsite.Query) (page federation.HeldPage, err error) {
	selected, err := r.signedFor(ctx, q)
	if err != nil {
		return page, err
	}
	err = r.store.EachSigned(ctx, selected, q.Span, func(h federation.Held) bool {
		if page.Held = append(page.Held, h); len(page.Held) == ask.MaxHeld {
			page.Upto = new(h.Mark())
		}
		return page.Upto == nil
	})
	return page, err
}

// fetchSigned handles the last step.
func (r reconciler) fetchSigned(ctx context.Context, q lostsite.Query) (lostsite.Fetched, error) {
	selected, err := r.signedFor(ctx, q)
	if err == nil && !q.OnlyRetractions {
		err = r.catchUp(ctx, q.Origin)
	}
	if err != nil {
		return lostsite.Fetched{}, err
	}
	messages, handled, err := r.store.SignedMessages(ctx, selected, q.Alerts, pace.MaxPage)
	return lostsite.Fetched{Messages: messages, Handled: handled}, err
}

// catchUp gets the erasures, statements and retractions of an origin from all reachable peers, because this site may
// have been cut off or restored.
func (r reconciler) catchUp(ctx context.Context, origin federation.SiteID) error {
	own := r.bus.Site().ID
	if _, err := function.Ask(ctx, r.bus, own, lostsite.CatchUp, ask.None{}); err != nil {
		return err
	}
	last := r.lost.caughtUp.Load()
	if last != nil && last.origin == origin && time.Since(last.at) < caughtUpFor {
		return nil
	}
	// Requests must not queue here: the other hub may need a free worker to catch up itself.
	if !r.lost.catchingUp.TryLock() {
		return fault.New(fault.Unavailable, "%s is still asking its peers for retractions", own)
	}
	defer r.lost.catchingUp.Unlock()
	p, err := r.store.Presence(ctx, own)
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(parallelTokens)
	for _, peer := range p.Present {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			q := lostsite.Query{Origin: origin, Span: r.since(r.backfillStart()), OnlyRetractions: true}
			err := r.fetchLost(ctx, peer, q)
			if err != nil && !errors.Is(err, errNotStored) { // one peer must not stop the others
				r.log.InfoContext(ctx, "forwarding without the retractions of a peer", "peer", peer, "error", err)
				return nil
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	r.lost.caughtUp.Store(&caughtUp{origin, time.Now()})
	return nil
}
