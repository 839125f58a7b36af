package reconcile

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file contains the exchange of tokens. A token names the newest change of a site's restrictions. Each peer keeps
// one, and so can prove to the site that it has lost changes.

// parallelTokens is the number of peers with which tokens are exchanged at the same time.
const parallelTokens = 16

// keepToken keeps the token of a peer.
func (r reconciler) keepToken(ctx context.Context, q ask.TokenOffer) (ask.KeptToken, error) {
	kept, err := r.store.KeepToken(ctx, subject.ReconcilePeer(function.SubjectOf(ctx)), q.Token, q.Replaces)
	return ask.KeptToken{Token: kept}, err
}

// exchangeToken checks the token that a peer has, and then gives it the newest one. If this site does not know the
// token of the peer, it begins to hold its alerts. answered is false if the peer cannot be asked.
func (r reconciler) exchangeToken(ctx context.Context, o origin) (answered bool, err error) {
	newest, err := r.restrictions.Token(ctx, r.log)
	if err != nil {
		return false, err
	}
	offer := ask.TokenOffer{Token: newest}
	kept, err := call(ctx, r, o.id, ask.ReconcileToken(r.bus.Site().ID), offer)
	if err != nil {
		r.log.DebugContext(ctx, "peer did not return its token", "peer", o.id, "error", err)
		return false, nil
	}
	r.keptTokens.Store(o.id, kept.Token)
	if kept.Token == offer.Token {
		return true, nil
	}
	isLost, err := r.restrictions.CheckToken(ctx, kept.Token)
	if err != nil {
		return false, err
	}
	if isLost { // sharing ends the hold if JetStream has the change
		r.log.WarnContext(ctx, "restrictions were lost, holding the alerts; run auroramesh doctor", "peer", o.id)
		return true, extrabeat.Ask(r.bus, extrabeat.Now, extrabeat.ToAll)
	}
	if newest, err = r.restrictions.Token(ctx, r.log); err != nil { // another replica may have given a newer token
		return false, err
	}
	offer = ask.TokenOffer{Token: newest, Replaces: kept.Token}
	if _, err := call(ctx, r, o.id, ask.ReconcileToken(r.bus.Site().ID), offer); err != nil {
		r.log.DebugContext(ctx, "peer did not keep the new token", "peer", o.id, "error", err)
	}
	return true, nil
}

// exchangeTokens exchanges tokens with all peers. If any of them answers, the hold for a missing copy ends: either the
// restrictions are complete, or the site holds its alerts because they are not.
func (r reconciler) exchangeTokens(ctx context.Context) error {
	all, err := r.origins(ctx)
	if err != nil {
		return err
	}
	var isAnswered atomic.Bool
	var group errgroup.Group
	group.SetLimit(parallelTokens)
	for _, o := range all {
		group.Go(func() error {
			answered, err := r.exchangeToken(ctx, o)
			if answered {
				isAnswered.Store(true)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if !isAnswered.Load() && len(all) > 0 {
		return nil
	}
	isEnded, err := r.store.SetHold(ctx, federation.HoldUnconfirmed, false, r.now())
	if err != nil || !isEnded {
		return err
	}
	return errors.Join(extrabeat.Ask(r.bus, extrabeat.Now, extrabeat.ToAll), r.bus.Wake(ask.PeerAdmit))
}

// wakeIfUnconfirmed starts an exchange of tokens if the site holds its alerts until a peer answers.
func (r reconciler) wakeIfUnconfirmed(ctx context.Context) error {
	holds, err := r.store.Holds(ctx)
	if err != nil || !federation.HoldUnconfirmed.In(holds) {
		return err
	}
	return r.bus.Wake(ask.Reconcile)
}

// checkBeforeReturn exchanges tokens with a peer that returns alerts. A site without any backup learns in this way that
// it has lost its gates, before it has alerts to send through them.
func (r reconciler) checkBeforeReturn(ctx context.Context, peer federation.SiteID) error {
	all, err := r.origins(ctx)
	i := slices.IndexFunc(all, func(o origin) bool { return o.id == peer })
	if err != nil || i < 0 {
		return err
	}
	answered, err := r.exchangeToken(ctx, all[i])
	if err == nil && !answered {
		err = fault.New(fault.Unavailable, "%s has not returned the token of %s", peer, r.bus.Site().ID)
	}
	return err
}
