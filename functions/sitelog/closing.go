package sitelog

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/internal/rules/activity"
	"github.com/auroramesh/auroramesh/internal/rules/assignment"
	"github.com/auroramesh/auroramesh/internal/rules/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// closeRequested closes the untouched alerts of this site that peers have closed with their cases, and those that
// their owners at peers have closed.
func (l siteLog) closeRequested(ctx context.Context) error {
	own := l.bus.Site().ID
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return err
	}
	return l.store.CloseRequested(ctx, own, gates,
		func(request federation.Entry, a federation.Alert, to federation.AlertStatus) error {
			peer := string(request.Site)
			permitted, err := l.closing.Permits(ctx)
			if err != nil {
				return err
			}
			name, action, reason := peer, "close with its case", "Closed with its case at "+peer
			if request.Kind == federation.EntryStatus { // the assignment was the consent, unless the setting forbids it
				permitted, action, reason = l.closing.Setting, "set the status of its owner", ownersReason(request)
				if request.Verified { // the new entry counts as verified
					name = people.AtSite(request.Person, peer)
				}
			}
			if !permitted {
				l.log.InfoContext(ctx, "request to close an alert ignored", "peer", peer, "alert", a.ID)
				return nil
			}
			record := access.NewChangeRecord(access.Entry{
				ID: uuid.NewString(), At: l.now(), Kind: access.KindPeer, Who: peer, Name: name, From: peer,
				Action: action, Target: a.ID, Result: http.StatusOK, RequestID: function.RequestID(ctx),
				Activity: activity.OfPatch(federation.AlertPatch{Status: to}).Of(a.ID),
			})
			_, err = function.Ask(access.WithChangeRecord(ctx, record), l.bus, own, ask.UpdateAlert, ask.AlertUpdate{
				ID: a.ID, ReadAt: &a.UpdatedAt,
				Patch: federation.AlertPatch{Status: to, Reason: reason},
			})
			return err
		})
}

// ownersReason returns the reason of a change at a peer if this site can store it, and otherwise names the peer.
func ownersReason(change federation.Entry) string {
	body := assignment.StatusOf(change)
	if body.Reason == "" || (federation.AlertPatch{Status: body.To, Reason: body.Reason}).Validate() != nil {
		return "Set by its owner at " + string(change.Site)
	}
	return body.Reason
}
