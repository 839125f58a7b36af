package reconcile

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/pace"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// Most pairs of sites have nothing new. They still compare their digests, but skip the other four requests,
// and update the times of all their results in one transaction. Among many sites, the pairs take turns.

// checkTimeout limits the comparison of digests. After it, the whole reconciliation adds to the load of a busy peer.
const checkTimeout = 3 * time.Second

// canRest reports whether this round skips an origin, so that the work of a site does not grow with its peers.
func (r reconciler) canRest(o origin, last federation.Reconciliation, now time.Time) bool {
	if o.relayed() || pace.Turns(o.peers) == 1 || !isComplete(last, now) {
		return false
	}
	every := r.Interval * time.Duration(pace.Turns(o.peers))
	shift := federation.Shift(r.bus.Site().ID, o.id, every)
	return federation.Turn(now, every, shift) == federation.Turn(last.At, every, shift)
}

// confirmed contains the times at which results were found to hold, until they are stored.
type confirmed struct {
	sync.Mutex
	times map[store.PeerDirection]time.Time
	since time.Time // of the oldest
}

// confirm records that a result still holds. The next round stores the time. If another replica runs the rounds, a
// later call does.
func (r reconciler) confirm(ctx context.Context, peer federation.SiteID, d federation.Direction) error {
	c, now := r.confirmed, r.now().UTC()
	c.Lock()
	if c.times == nil {
		c.times, c.since = map[store.PeerDirection]time.Time{}, now
	}
	c.times[store.PeerDirection{Peer: peer, Direction: d}] = now
	isOverdue := now.Sub(c.since) > 2*r.Interval
	c.Unlock()
	if isOverdue {
		return r.storeConfirmed(ctx)
	}
	return nil
}

func (r reconciler) storeConfirmed(ctx context.Context) error {
	r.confirmed.Lock()
	times := r.confirmed.times
	r.confirmed.times = nil
	r.confirmed.Unlock()
	return r.store.ConfirmReconciliations(ctx, times)
}

// isComplete reports whether a reconciliation has found no difference, and the full rounds still renew it.
func isComplete(last federation.Reconciliation, now time.Time) bool {
	return last.Lost+last.Pending+last.Extra == 0 && !last.At.After(now) && now.Sub(last.Until) < 2*fullInterval
}

// isUnchanged compares the digests since the given time with an origin, and reports whether the last result still
// holds at both sites. After an error it returns false, and the whole reconciliation reports the error.
func (r reconciler) isUnchanged(ctx context.Context, o origin, from time.Time, last federation.Reconciliation) bool {
	if o.relayed() || !isComplete(last, r.now()) {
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
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	question := ask.DigestQuestion{From: from, Until: now.Until, Digests: digests, IsCheck: true}
	answer, err := call(ctx, r, o.id, ask.ReconcileDigest(r.bus.Site().ID), question)
	if err != nil || !answer.Unchanged {
		return false
	}
	if needsOpen, err := r.needsOpen(ctx, o, answer); err != nil || needsOpen {
		return false
	}
	if err := r.confirm(ctx, o.id, federation.Inbound); err != nil {
		r.log.WarnContext(ctx, "failed to store the times of reconciliations", "error", err)
		return false
	}
	return true
}

// hasNoNews reports whether the last result for a peer is complete, and covers all alerts that the peer may get. If
// so, it confirms the result.
func (r reconciler) hasNoNews(ctx context.Context, to receiver) (bool, error) {
	last, err := r.store.LastReconciliation(ctx, to.peer, federation.Outbound)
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
	if err != nil || hasNews {
		return false, err
	}
	return true, r.confirm(ctx, to.peer, federation.Outbound)
}
