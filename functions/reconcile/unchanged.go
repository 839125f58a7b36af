package reconcile

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Most pairs of sites lack no alert. They only compare their digests, which is called a check. Without new alerts, they
// update the times of all their results in one transaction. Among many sites, the pairs take turns.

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
	times map[deliverydb.PeerDirection]time.Time
	since time.Time // of the oldest
}

// confirm records that a result still holds. The next round stores the time. If another replica runs the rounds, a
// later call does.
func (r reconciler) confirm(ctx context.Context, peer federation.SiteID, d federation.Direction) error {
	c, now := r.confirmed, r.now().UTC()
	c.Lock()
	if c.times == nil {
		c.times, c.since = map[deliverydb.PeerDirection]time.Time{}, now
	}
	c.times[deliverydb.PeerDirection{Peer: peer, Direction: d}] = now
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

// check compares the digests since the given time with an origin, and reports whether this has ended the
// reconciliation. After an error it returns false, and the whole reconciliation reports the error.
func (r reconciler) check(ctx context.Context, o origin, from time.Time, last federation.Reconciliation) bool {
	if o.relayed() || !isComplete(last, r.now()) {
		return false
	}
	token, err := r.restrictions.Token(ctx, r.log)
	if kept, _ := r.keptTokens.Load(o.id); err != nil || kept != token {
		return false
	}
	digests, result, err := r.digestReceived(ctx, o.id, from, r.now().UTC().Add(-settleTime))
	if err != nil || result.Refused != last.Refused || result.Duplicated != last.Duplicated {
		return false
	}
	result.At, result.From = r.now().UTC(), from
	question := ask.DigestQuestion{From: from, Until: result.Until, Digests: digests, IsCheck: true}
	if from.After(r.backfillStart()) { // the result for the whole period also covers the old alerts
		question.Result = &result
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	answer, err := call(ctx, r, o.id, ask.ReconcileDigest(r.bus.Site().ID), question)
	if err != nil || (!answer.Unchanged && !answer.IsConcluded) {
		return false
	}
	if needsOpen, err := r.needsOpen(ctx, o, answer); err != nil || needsOpen {
		return false
	}
	if answer.IsConcluded {
		err = r.store.RecordReconciliation(ctx, o.id, federation.Inbound, completed(result, answer))
	} else {
		err = r.confirm(ctx, o.id, federation.Inbound)
	}
	if err != nil {
		r.log.WarnContext(ctx, "failed to store the result of a reconciliation", "peer", o.id, "error", err)
	}
	return err == nil
}

// completed returns the result of a check with the parts that only the origin knows.
func completed(result federation.Reconciliation, answer ask.DigestAnswer) federation.Reconciliation {
	result.Compared = answer.Compared
	if answer.Until.Before(result.Until) {
		result.Until = answer.Until
	}
	return result
}

// answerCheck completes the answer to a check whose digests are equal. It confirms the last result for the peer if that
// covers all alerts that the peer may get. Otherwise it stores the new result, unless further steps are needed.
func (r reconciler) answerCheck(ctx context.Context, to receiver, q ask.DigestQuestion,
	answer ask.DigestAnswer) (ask.DigestAnswer, error) {
	last, err := r.store.LastReconciliation(ctx, to.peer, federation.Outbound)
	if err != nil || !isComplete(last, r.now()) {
		return answer, err
	}
	if recovered, err := r.recovery.Last(ctx); err != nil || recovered.IsOpen() {
		return answer, err
	}
	newest, err := r.newestShared(ctx, to, last.Until)
	if err != nil {
		return answer, err
	}
	// No digest covers the alerts that are in the future for the peer. Those before them follow in its next check.
	hasFuture := newest.After(q.Until.Add(2 * settleTime))
	isWholePeriod := answer.From.After(q.From)
	switch {
	case newest.IsZero():
		answer.Unchanged = true
		return answer, r.confirm(ctx, to.peer, federation.Outbound)
	case q.Result == nil, hasFuture, isWholePeriod:
		return answer, nil
	}
	answer.IsConcluded = true
	return answer, r.storeResult(ctx, to, completed(*q.Result, answer))
}

// newestShared returns when the newest alert that a peer may get was raised, or zero if none is newer than after.
func (r reconciler) newestShared(ctx context.Context, to receiver, after time.Time) (newest time.Time, err error) {
	span := federation.Span{After: federation.Mark{At: after}, Until: r.future().Until}
	err = r.store.EachShared(ctx, span, 0, func(a federation.Alert) {
		if to.gate.WithoutHold().Admits(a).Admitted {
			newest = later(newest, a.CreatedAt)
		}
	})
	return newest, err
}
