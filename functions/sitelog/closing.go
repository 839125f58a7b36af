package sitelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// closeRequested closes the untouched alerts of this site that peers have closed with their cases, and those that
// their owners at peers or the people of a covering peer have closed.
func (l siteLog) closeRequested(ctx context.Context) error {
	own := l.bus.Site().ID
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return err
	}
	settings := casedb.Deciding{Own: own, Cover: l.cover, Closers: l.closers, Gates: gates, At: l.now()}
	declined, err := l.store.DecideClosures(ctx, settings, ask.MaxUpdates, func(c assignment.Closure) error {
		return l.closeForPeer(ctx, c)
	})
	if declined > 0 {
		err = errors.Join(err, l.announce(ctx))
	}
	return err
}

func (l siteLog) closeForPeer(ctx context.Context, c assignment.Closure) error {
	peer, first := string(c.Request.Site), c.Alerts[0].ID
	if !c.IsPermitted {
		l.log.InfoContext(ctx, "request to close an alert ignored", "peer", peer, "alert", first, "alerts", len(c.Alerts))
		return nil
	}
	name, action := peer, "close with its case"
	u := ask.AlertsUpdate{Status: c.To, Reason: "Closed with its case at " + peer, ReadAt: map[string]time.Time{}}
	if c.Request.Kind == federation.EntryStatus {
		action, u.Reason = "set the status of its owner", "Set by its owner at "+peer
		if slices.Contains(l.cover.Sites(), c.Request.Site) {
			action, u.Reason = "set the status of a covering site", "Set at "+peer+", which covers for this site"
		}
		if u.Reason = cmp.Or(reasonOf(c.Request), u.Reason); c.Request.Verified { // the new entry counts as verified
			name = people.AtSite(c.Request.Person, peer)
		}
	}
	u.Seen = map[string]federation.Seen{}
	for _, a := range c.Alerts {
		u.IDs, u.ReadAt[a.ID], u.Seen[a.ID] = append(u.IDs, a.ID), a.UpdatedAt, a.Seen()
	}
	record := access.NewChangeRecord(access.Entry{
		ID: uuid.New().String(), At: l.now(), Kind: access.KindPeer, Who: peer, Name: name, From: peer,
		Action: action, Target: first, Result: http.StatusOK, RequestID: function.RequestID(ctx),
		Activity: activity.OfPatch(federation.AlertPatch{Status: c.To}).Of(first),
	})
	done, err := function.Ask(access.WithChangeRecord(ctx, record), l.bus, l.bus.Site().ID, ask.UpdateAlerts, u)
	for _, a := range done.Items {
		if a.Problem != "" {
			return fmt.Errorf("closing the alert %s: %s", a.ID, a.Problem)
		}
	}
	return err
}

// reasonOf returns the reason of a change at a peer if this site can store it.
func reasonOf(change federation.Entry) string {
	body := assignment.StatusOf(change)
	if (federation.AlertPatch{Status: body.To, Reason: body.Reason}).Validate() != nil {
		return ""
	}
	return body.Reason
}
