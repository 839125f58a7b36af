package reconcile

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the origin's side of the step in absence.go.

// returnsFor is the time after a restore for which the peers repeat the return of old alerts.
const returnsFor = time.Hour

// rosterDelay is the longest time between the first heartbeat of a peer and the roster that names it.
const rosterDelay = 2 * time.Minute

// listChanges returns the changes of old alerts that a peer may get. Of the time before it joined, it learns only
// about the copies that it names, which a backlog can have brought.
func (r reconciler) listChanges(ctx context.Context, q absence.Query) (page absence.Page, err error) {
	to, errPeer := r.routedMember(ctx)
	restore, err := r.recovery.Last(ctx)
	if err := cmp.Or(errPeer, err); err != nil {
		return page, err
	}
	rules, err := r.store.CompareGates(ctx, r.bus.Site().ID, to.gates, r.now())
	if err != nil {
		return page, err
	}
	if to.gate.IsForOlderPeer() { // it has been upgraded, but its heartbeat has not arrived yet
		return page, ask.OlderPeerError(r.bus.Site().ID, to.peer)
	}
	if to.awaitsRoster {
		return page, fault.New(fault.Unavailable, "%s does not know yet when %s has joined", r.bus.Site().ID, to.peer)
	}
	if restore.NoticedAt.Add(returnsFor).After(q.Changed.After.At) {
		page.LostSince = restore.From
	}
	if q.Changed.After.At.Before(to.joinedAt) {
		q.Changed.After = federation.Mark{At: to.joinedAt}
	}
	severities := map[string]federation.Severity{}
	add := func(a federation.Alert, isDeleted bool) {
		isNamed, isAdmitted := len(q.Copies) > 0, to.gate.WithoutHold().Admits(a).Admitted
		isTakenBack, isBeforeJoin := to.gate.TakesBack(a), to.joinedAfter(a)
		switch {
		case isNamed && isTakenBack:
		case isTakenBack && !isAdmitted && rules.IsStricterSince(to.peer, a.CreatedAt):
			page.TakenBack = append(page.TakenBack, federation.ReplayHash(r.bus.Site().ID, a.ID))
			return
		case !isAdmitted, isBeforeJoin && (!isNamed || !a.IsClosed()):
			return
		}
		c := absence.Change{Held: a.Held(), IsRetracted: a.Withheld()}
		if isDeleted || (isBeforeJoin && !isTakenBack) {
			c.DeletedAs = a.Status
		} else {
			c.IsForAll = !a.Withheld() && (!a.IsClosed() && !a.IsMuted() || !a.UpdatedAt.Before(q.RaisedBefore))
			severities[a.ID] = a.SharedSeverity
		}
		page.Changes = append(page.Changes, c)
	}
	if len(q.Copies) > 0 {
		page.Lost, page.Admitted, err = r.compareCopies(ctx, to, q.Copies, page.LostSince, add)
	} else {
		page.Next, err = r.store.OldChanges(ctx, q.RaisedBefore, q.Changed, add)
	}
	if err != nil {
		return page, err
	}
	return page, r.markPending(ctx, to, page.Changes, severities)
}

// markPending sets [absence.Change.IsPending]. severities has those with which the alerts were published.
func (r reconciler) markPending(ctx context.Context, to receiver, changes []absence.Change,
	severities map[string]federation.Severity) error {
	var stored []federation.Held
	for _, c := range changes {
		if c.DeletedAs == "" {
			stored = append(stored, c.Held)
		}
	}
	sent, err := r.withoutPending(ctx, to, stored, severities)
	ids := idsOf(sent)
	for i, c := range changes {
		changes[i].IsPending = c.DeletedAs == "" && !slices.Contains(ids, c.ID)
	}
	return err
}

// compareCopies calls newer for each alert whose copy is outdated. It returns the IDs of those that this site has lost
// since a time, which may be zero, and of those that the gate admits. A missing alert from before that time was deleted
// on purpose.
func (r reconciler) compareCopies(ctx context.Context, to receiver, copies []federation.Held, lostSince time.Time,
	newer func(a federation.Alert, isDeleted bool)) (lost, admitted []string, err error) {
	versions, isLost := map[string]int{}, map[string]bool{}
	for _, h := range copies {
		versions[h.ID], isLost[h.ID] = h.Version, !h.RaisedAt.Before(lostSince)
	}
	err = r.store.LocalStates(ctx, idsOf(copies), func(a federation.Alert, isDeleted bool) {
		if isLost[a.ID] = a.Version < versions[a.ID] && !isDeleted; a.Version > versions[a.ID] {
			newer(a, isDeleted)
		}
		if federation.PeerAudience(to.gate.WithoutHold()).Sees(a) {
			admitted = append(admitted, a.ID)
		}
	})
	lost = slices.DeleteFunc(idsOf(copies), func(id string) bool { return lostSince.IsZero() || !isLost[id] })
	if err == nil {
		lost, err = r.withoutErased(ctx, lost)
	}
	if err == nil {
		lost, err = r.withIncomplete(ctx, to.peer, lost, copies)
	}
	return lost, admitted, err
}

// routedMember is [reconciler.routedReceiver] for old alerts. If one of two sites has joined while the other was away,
// the roster shows since when both are members.
func (r reconciler) routedMember(ctx context.Context) (receiver, error) {
	to, err := r.routedReceiver(ctx)
	if err != nil || r.CAFile == "" {
		return to, err
	}
	text, _, err := r.store.SignedRoster(ctx)
	if err != nil || text == "" {
		return to, err
	}
	ca, err := enrol.ReadCertificate(r.CAFile)
	if err != nil {
		return to, err
	}
	members := roster.Load(text, ca)
	member, isEnrolled := members.Sites[string(to.peer)]
	ok := isEnrolled || members.Primary == to.peer // the site that has founded the mesh was never enrolled
	if both := later(member.EnrolledAt, to.ownJoin); ok && both.Before(to.joinedAt) {
		to.joinedAt = both
	}
	to.awaitsRoster = !ok && r.now().Sub(to.joinedAt).Abs() < rosterDelay
	return to, nil
}

// ownJoin returns since when this site knows any peer.
func (r reconciler) ownJoin(sites []federation.Site) time.Time {
	first := r.now()
	for _, s := range sites {
		if s.ID != r.bus.Site().ID && s.FirstSeenAt.Before(first) {
			first = s.FirstSeenAt
		}
	}
	return first
}

// joinedAfter reports whether the peer has joined after the last change of an alert that could leave this site.
func (to receiver) joinedAfter(a federation.Alert) bool {
	if a.Withheld() { // its later changes create no version
		return cmp.Or(a.Tracking.SharedAt, a.UpdatedAt).Before(to.joinedAt)
	}
	return a.UpdatedAt.Before(to.joinedAt)
}
