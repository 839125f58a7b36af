package reconcile

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// In a large mesh, most pairs of sites have nothing new. They still compare their digests in each interval, but skip
// the other four requests and store no result.

// isComplete reports whether a reconciliation has found no difference, and is not older than the last full one.
func isComplete(last federation.Reconciliation, now time.Time) bool {
	return last.Lost+last.Pending+last.Extra == 0 && !last.At.After(now) && now.Sub(last.At) < fullInterval
}

// isUnchanged compares the digests since the given time with an origin, and reports whether the last result still
// holds at both sites. After an error it returns false, and the whole reconciliation reports the error.
func (r reconciler) isUnchanged(ctx context.Context, o origin, from time.Time, last federation.Reconciliation) bool {
	if !o.mayBeUnchanged || !isComplete(last, r.now()) {
		return false
	}
	token, err := r.restrictions.Token(ctx, r.log)
	if kept, _ := r.keptTokens.Load(o.id); err != nil || kept != token {
		return false
	}
	digests, now, err := r.digestReceived(ctx, o.id, from, r.now().UTC().Add(-settleTime))
	if err != nil || now.Refused != last.Refused || now.Duplicated != last.Duplicated {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	question := ask.DigestQuestion{From: from, Until: now.Until, Digests: digests}
	answer, err := call(ctx, r, o.id, ask.ReconcileDigest(r.bus.Site().ID), question)
	return err == nil && answer.Unchanged
}

// hasNoNews reports whether the last result for a peer is complete, and covers all alerts that the peer may get.
func (r reconciler) hasNoNews(ctx context.Context, to receiver) (bool, error) {
	results, err := r.store.Reconciliations(ctx)
	last := results[store.PeerDirection{Peer: to.peer, Direction: federation.Outbound}]
	if err != nil || !isComplete(last, r.now()) {
		return false, err
	}
	if recovered, err := r.recovery.Last(ctx); err != nil || recovered.IsOpen() {
		return false, err
	}
	hasNews := false
	span := federation.Span{After: federation.Mark{At: last.Until}, Until: r.future().Until}
	err = r.store.EachShared(ctx, span, 0, func(a federation.Alert) {
		hasNews = hasNews || to.gate.WithoutHold().Admits(a).Admitted
	})
	return !hasNews, err
}
