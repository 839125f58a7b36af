package sitelog

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/internal/rules/activity"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// closeRequested closes the untouched alerts of this site that peers have closed with their cases.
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
			if !permitted {
				l.log.InfoContext(ctx, "request to close an alert ignored", "peer", peer, "alert", a.ID)
				return nil
			}
			record := access.NewChangeRecord(access.Entry{
				ID: uuid.NewString(), At: l.now(), Kind: access.KindPeer, Who: peer, Name: peer, From: peer,
				Action: "close with its case", Target: a.ID, Result: http.StatusOK, RequestID: function.RequestID(ctx),
				Activity: activity.OfPatch(federation.AlertPatch{Status: to}).Of(a.ID),
			})
			_, err = function.Ask(access.WithChangeRecord(ctx, record), l.bus, own, ask.UpdateAlert, ask.AlertUpdate{
				ID: a.ID, ReadAt: &a.UpdatedAt,
				Patch: federation.AlertPatch{Status: to, Reason: "Closed with its case at " + peer},
			})
			return err
		})
}
