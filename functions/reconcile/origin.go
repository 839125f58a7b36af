package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// resendBatch is the maximum number of alerts that are sent again in one transaction.
	resendBatch = 100
	// resendPriority is the outbox priority of alerts that are sent again. New alerts have a higher priority. Among the
	// alerts that are sent again, the most severe ones come first.
	resendPriority = -10
)

// askingPeer returns the peer that sent the request. The subject contains the ID of the peer, so NATS permissions can
// restrict who uses it.
func (r reconciler) askingPeer(ctx context.Context) (federation.SiteID, error) {
	peer := subject.ReconcilePeer(function.SubjectOf(ctx))
	peers, err := r.store.Peers(ctx, r.bus.Site().ID)
	if err != nil {
		return "", err
	}
	if !slices.Contains(peers, peer) {
		return "", fault.New(fault.NotFound, "%s does not know the site %q", r.bus.Site().ID, peer)
	}
	return peer, nil
}

// receiver is the peer that sent the request, with the gate and the route of this site's alerts to it.
type receiver struct {
	peer  federation.SiteID
	gate  federation.Gate
	gates federation.Gates // of all peers
	// pullers are the sites that pull the alerts for this peer from this site: the peer itself or, in relay mode, the
	// primary. During the switch to relay mode, both do.
	pullers      []federation.SiteID
	relayed      bool      // the primary forwards the alerts
	mayBeRelayed bool      // the gates allow that
	joinedAt     time.Time // since when this site knows the peer
	awaitsRoster bool      // joinedAt may still become earlier
	ownJoin      time.Time
}

func (r reconciler) askingReceiver(ctx context.Context) (receiver, error) {
	peer, err := r.askingPeer(ctx)
	if err != nil {
		return receiver{}, err
	}
	gates, err := r.store.Gates(ctx, r.bus.Site().ID, federation.Outbound, r.Gate)
	if err != nil {
		return receiver{}, err
	}
	to := receiver{peer: peer, gate: gates.For(peer), gates: gates, pullers: []federation.SiteID{peer}}
	to.mayBeRelayed = gates.AllowRelay(peer) // a new gate can end relay mode for the peer
	return to, nil
}

// routedReceiver is [reconciler.askingReceiver] with the route, for which it reads all sites.
func (r reconciler) routedReceiver(ctx context.Context) (receiver, error) {
	to, err := r.askingReceiver(ctx)
	if err != nil {
		return to, err
	}
	routes, err := r.store.Routes(ctx, r.bus.Site())
	to.joinedAt, to.ownJoin = r.now(), r.ownJoin(routes.Sites)
	if i := slices.IndexFunc(routes.Sites, func(s federation.Site) bool { return s.ID == to.peer }); i >= 0 {
		to.joinedAt = routes.Sites[i].FirstSeenAt
	}
	route, relayed := routes.To[to.peer]
	to.relayed = relayed && to.mayBeRelayed
	switch {
	case to.relayed && route.Direct:
		to.pullers = append(to.pullers, routes.Primary)
	case to.relayed:
		to.pullers = []federation.SiteID{routes.Primary}
	}
	return to, err
}

// digest handles the first step. It returns the hours in which the alerts of both sites differ.
func (r reconciler) digest(ctx context.Context, q ask.DigestQuestion) (ask.DigestAnswer, error) {
	to, err := r.askingReceiver(ctx)
	if err != nil {
		return ask.DigestAnswer{}, err
	}
	from, until := later(q.From, r.backfillStart()), q.Until
	if settled := r.now().UTC().Add(-settleTime); until.After(settled) {
		until = settled // the peer's clock may be ahead
	}
	answer, shared := ask.DigestAnswer{From: from, Until: until, ListsChanges: true}, federation.Digests{}
	answer.ListsOpen = true
	if answer.WidenedAt, err = r.store.WidenedAt(ctx, to.peer); err != nil {
		return ask.DigestAnswer{}, err
	}
	if answer.IsRecovering, err = r.recovery.AwaitsReturn(ctx, to.peer); err != nil {
		return ask.DigestAnswer{}, err
	}
	span := federation.Span{After: federation.Mark{At: from}, Until: until}
	withheld := map[int64]bool{} // by hour
	err = r.store.EachShared(ctx, span, 0, func(a federation.Alert) {
		if a.Withheld() {
			withheld[digest.HourOf(a.CreatedAt)] = true
		}
		if to.gate.WithoutHold().Admits(a).Admitted {
			digest.Add(shared, a.Held())
			if !a.Withheld() {
				answer.Compared++
			}
		}
	})
	if err != nil {
		return ask.DigestAnswer{}, err
	}
	first := digest.HourOf(from)
	answer.Hours = slices.DeleteFunc(digest.Differ(shared, q.Digests), func(hour int64) bool { return hour < first })
	if answer.IsRecovering {
		if answer.Hours, err = r.withLostHours(ctx, answer, withheld); err != nil {
			return ask.DigestAnswer{}, err
		}
	}
	if q.IsCheck && len(answer.Hours) == 0 {
		return r.answerCheck(ctx, to, q, answer)
	}
	return answer, nil
}

// withLostHours adds the hours in which the peer may have a lost version of a withheld alert, which no digest shows:
// those with such alerts, and those of the lost period.
func (r reconciler) withLostHours(ctx context.Context, answer ask.DigestAnswer,
	withheld map[int64]bool) ([]int64, error) {
	lost, err := r.recovery.Last(ctx)
	if err != nil {
		return nil, err
	}
	hours := slices.AppendSeq(answer.Hours, maps.Keys(withheld))
	last := min(digest.HourOf(lost.NoticedAt), digest.HourOf(answer.Until))
	for hour := digest.HourOf(later(lost.From, answer.From)); hour <= last; hour++ {
		hours = append(hours, hour)
	}
	slices.Sort(hours)
	return slices.Compact(hours), nil
}

// compare handles the second step. It compares one page of alerts and returns those that the peer does not have and
// that are not in transit. It skips alerts that this site has just raised. The span can contain such alerts if the
// clock of the peer is behind.
func (r reconciler) compare(ctx context.Context, q ask.CompareQuestion) (ask.CompareAnswer, error) {
	to, err := r.routedReceiver(ctx)
	if err != nil {
		return ask.CompareAnswer{}, err
	}
	if start := r.backfillStart(); q.Span.After.At.Before(start) {
		q.Span.After = federation.Mark{At: start}
	}
	var (
		page       federation.HeldPage
		last       federation.Mark
		read       int
		severities = map[string]federation.Severity{} // with which the alerts were published
		isExcluded = map[string]bool{}
		isHeld     = map[string]bool{} // by a hold
	)
	now := r.now()
	err = r.store.EachShared(ctx, q.Span, ask.MaxHeld, func(a federation.Alert) {
		read, last = read+1, a.Held().Mark()
		isTakenBack := to.gate.TakesBack(a) // it counts as missing only if the peer has an earlier version
		isExcluded[a.ID] = !isTakenBack && !to.gate.WithoutHold().Admits(a).Admitted
		if now.Sub(a.CreatedAt).Abs() >= settleTime && !isExcluded[a.ID] {
			page.Held = append(page.Held, a.Held())
			isHeld[a.ID] = !isTakenBack && !to.gate.Admits(a).Admitted
			severities[a.ID] = a.SharedSeverity
		}
	})
	if err != nil {
		return ask.CompareAnswer{}, err
	}
	if read == ask.MaxHeld {
		page.Upto = &last
	}
	for i, h := range q.Page.Held {
		q.Page.Held[i].Refused = slices.Contains(q.Refused, h.ID)
	}
	diff := digest.Compare(page, q.Page)
	missing := len(diff.Missing)
	if to.gate.IsForOlderPeer() { // a retraction that it has missed must not wait for its upgrade
		diff.Missing = slices.DeleteFunc(diff.Missing, func(h federation.Held) bool { return isHeld[h.ID] })
		to.gate = to.gate.WithoutHold()
	}
	lost, err := r.withoutPending(ctx, to, diff.Missing, severities)
	if err != nil {
		return ask.CompareAnswer{}, err
	}
	extra, erased, err := r.lostHere(ctx, diff.Ahead) // no recovery waits for an erased alert
	if err != nil {
		return ask.CompareAnswer{}, err
	}
	ahead := slices.Concat(extra, erased)
	for _, id := range ahead { // the gate may admit the version that the peer returns
		delete(isExcluded, id)
	}
	excluded, err := r.recordExcluded(ctx, to.peer, diff.Ahead, isExcluded)
	if err != nil {
		return ask.CompareAnswer{}, err
	}
	wanted, err := r.withIncomplete(ctx, to.peer, ahead, q.Page.Held)
	return ask.CompareAnswer{
		Extra: len(extra), Lost: wanted, Upto: diff.Upto, Missing: lost, Pending: missing - len(lost), Excluded: excluded,
	}, err
}

// recordExcluded stores and returns the IDs of those alerts of a peer that its gate excludes. Its input is
// [digest.Difference.Ahead].
func (r reconciler) recordExcluded(ctx context.Context, peer federation.SiteID, ahead []federation.Held,
	isExcluded map[string]bool) (ids []string, err error) {
	for _, h := range ahead {
		if isExcluded[h.ID] && !h.Refused {
			ids = append(ids, h.ID)
		}
	}
	return ids, r.store.RecordExcluded(ctx, peer, ids)
}

// lostHere returns the IDs of the alerts that this site has lost. Its input is [digest.Difference.Ahead]. An alert
// is lost if the database of this site does not contain it, or only in an older version. The other alerts are not lost;
// the current gate excludes them. The results are those of [reconciler.splitErased].
func (r reconciler) lostHere(ctx context.Context, ahead []federation.Held) (intact, erased []string, err error) {
	versions, err := r.store.LocalVersions(ctx, idsOf(ahead))
	if err != nil {
		return nil, nil, err
	}
	var ids []string
	for _, h := range ahead {
		if h.Version > versions[h.ID] && !slices.Contains(ids, h.ID) {
			ids = append(ids, h.ID)
		}
	}
	return r.splitErased(ctx, ids)
}

// withoutPending removes the alerts that are still on their way to the receiver. These alerts are in the outbox, or
// they are in the stream and not every puller has acknowledged them. While this site holds its alerts, all of them
// count as being on their way.
func (r reconciler) withoutPending(ctx context.Context, to receiver, missing []federation.Held,
	severities map[string]federation.Severity) ([]federation.Held, error) {
	if len(missing) == 0 || to.gate.Hold != "" {
		return nil, nil
	}
	recipients := []federation.SiteID{to.peer}
	if !to.gate.OwnCopy() {
		recipients = append(recipients, "")
	}
	sharings, err := r.store.Sharings(ctx, idsOf(missing), recipients...)
	if err != nil {
		return nil, err
	}
	s, err := r.readStream(ctx, to.pullers)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(missing, func(h federation.Held) bool {
		sharing := sharings[h.ID]
		return sharing.Waiting || sharing.Version >= h.Version && s.pending(sharing, severities[h.ID])
	}), nil
}

// streamState is the state of the stream in which this site publishes its alerts, for the given pullers.
type streamState struct {
	created     time.Time
	first, last uint64 // sequences
	// acknowledged is the highest sequence up to which every puller has acknowledged the alerts of a severity.
	acknowledged map[federation.Severity]uint64
}

// pending reports whether the published version of an alert is in the stream and at least one puller has not
// acknowledged it.
func (s streamState) pending(sharing outboxdb.Sharing, severity federation.Severity) bool {
	return sharing.Sequence > s.acknowledged[severity] && sharing.In(s.created, s.first, s.last)
}

// readStream reads the state of the stream and then the state of its consumers. Call it after the alerts were read, so
// that an alert that is acknowledged in the meantime does not count as pending.
func (r reconciler) readStream(ctx context.Context, pullers []federation.SiteID) (streamState, error) {
	alerts, err := r.bus.JetStream().Stream(ctx, subject.AlertStream(r.bus.Site().ID))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return streamState{}, nil
	}
	if err != nil {
		return streamState{}, unavailable(err)
	}
	info := alerts.CachedInfo()
	s := streamState{
		created: info.Created, first: info.State.FirstSeq, last: info.State.LastSeq,
		acknowledged: map[federation.Severity]uint64{},
	}
	for _, severity := range federation.Severities() {
		s.acknowledged[severity] = math.MaxUint64
	}
	for _, puller := range pullers {
		for _, lane := range subject.AlertConsumers(puller) {
			floor := uint64(0) // a consumer that does not exist yet will start at the first message
			c, err := alerts.Consumer(ctx, lane.Consumer)
			switch {
			case err == nil:
				floor = acknowledged(c.CachedInfo())
			case !errors.Is(err, jetstream.ErrConsumerNotFound):
				return streamState{}, unavailable(err)
			}
			for _, severity := range lane.Severities {
				s.acknowledged[severity] = min(s.acknowledged[severity], floor)
			}
		}
	}
	return s, nil
}

// acknowledged returns the sequence up to which a consumer has acknowledged all its messages. The acknowledgement floor
// alone is too low, because it stays at the last message that matched the filter.
func acknowledged(c *jetstream.ConsumerInfo) uint64 {
	if c.NumPending == 0 && c.NumAckPending == 0 {
		return math.MaxUint64
	}
	return c.AckFloor.Stream
}

func unavailable(err error) error {
	return fault.New(fault.Unavailable, "reading the stream of shared alerts: %v", err)
}

// resend handles the third step. It sends alerts to the peer again.
func (r reconciler) resend(ctx context.Context, q ask.AlertIDs) (ask.Resent, error) {
	to, err := r.routedMember(ctx)
	if err != nil {
		return ask.Resent{}, err
	}
	var answer ask.Resent
	at := r.now()
	message := func(a federation.Alert) (outboxdb.Outgoing, bool, error) {
		return r.resentMessage(to, a, q.AreBackfilled, at)
	}
	for ids := range slices.Chunk(q.IDs, resendBatch) {
		n, err := r.store.Resend(ctx, to.peer, ids, at, message)
		if err != nil {
			return ask.Resent{}, err
		}
		r.resent.WithLabelValues(string(to.peer)).Add(float64(n))
		answer.Resent += n
	}
	if answer.Resent == 0 {
		return answer, nil
	}
	return answer, errors.Join(r.bus.Wake(ask.AlertRelay), r.bus.Wake(ask.SiteLog)) // for the timelines of old alerts
}

// resentMessage returns the message that sends an alert to one peer again. It returns false if the alert must not be
// shared with this peer. This check is necessary, because a peer can request any ID.
func (r reconciler) resentMessage(to receiver, a federation.Alert, isBackfilled bool,
	at time.Time) (outboxdb.Outgoing, bool, error) {
	admitted := audience.Of(to.gates, a, to.peer)
	isOpen := !a.IsClosed() && !a.IsMuted() && !a.Withheld()
	isTooOld := !isOpen && a.CreatedAt.Before(r.backfillStart()) && to.joinedAfter(a)
	switch version, d := federation.PeerAudience(to.gate).Version(a); {
	case d.Admitted && !isTooOld:
		a = version
	case to.gate.TakesBack(a):
		a = a.WithoutReason()
	default:
		return outboxdb.Outgoing{}, false, nil
	}
	if a.SharedSeverity == "" {
		return outboxdb.Outgoing{}, false, nil
	}
	site := r.bus.Site()
	shared := federation.Share(a, site)
	shared.Audience, shared.IsBackfilled = admitted, isBackfilled
	payload, err := federation.Marshal(shared)
	if err != nil {
		return outboxdb.Outgoing{}, false, fmt.Errorf("encoding a shared alert: %w", err)
	}
	subj := subject.AlertTo(a.SharedSeverity, to.peer)
	if to.relayed {
		subj = subject.AlertVia(a.SharedSeverity, to.peer)
	}
	return outboxdb.Outgoing{
		Subject: subj, MsgID: federation.ResentMsgID(site.ID, a.ID, a.Version, to.peer, at),
		Priority: a.SharedSeverity.Rank() + resendPriority,
		AlertID:  a.ID, Version: a.Version, Peer: to.peer, Payload: payload,
	}, true, nil
}

// conclude handles the last step.
func (r reconciler) conclude(ctx context.Context, result federation.Reconciliation) (ask.None, error) {
	from, err := r.askingReceiver(ctx)
	if err != nil {
		return ask.None{}, err
	}
	return ask.None{}, r.storeResult(ctx, from, result)
}

// storeResult stores the result of a peer's reconciliation, with times by the local clock.
//
// It rejects the result of an older peer, which then does not store it either. After its upgrade, that peer therefore
// requests all changes since the start of its hold, also those that are older than the backfill period.
func (r reconciler) storeResult(ctx context.Context, from receiver, result federation.Reconciliation) error {
	peer := from.peer
	if from.gate.IsForOlderPeer() {
		return ask.OlderPeerError(r.bus.Site().ID, peer)
	}
	result.At = r.now().UTC()
	if result.Until.After(result.At) {
		result.Until = result.At
	}
	if result.Lost+result.Pending+result.Refused == 0 { // the peer has stored rejected alerts after a retry
		if err := r.store.DeletePeerRejections(ctx, peer, result.From, result.Until); err != nil {
			return err
		}
	}
	return r.store.RecordReconciliation(ctx, peer, federation.Outbound, result)
}

// held returns the versions of the requested alerts that this site has received from the asking peer.
func (r reconciler) held(ctx context.Context, q ask.AlertIDs) (ask.Receptions, error) {
	origin, err := r.askingPeer(ctx)
	if err != nil {
		return ask.Receptions{}, err
	}
	versions, err := r.store.ReceivedVersions(ctx, origin, q.IDs)
	answer := ask.Receptions{Items: make([]ask.Reception, 0, len(versions))}
	for id, v := range versions {
		answer.Items = append(answer.Items, ask.Reception{
			ID: id, Version: v.Version, Refused: v.Rejected, Reason: v.Reason,
		})
	}
	return answer, err
}
