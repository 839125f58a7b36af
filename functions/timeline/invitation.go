package timeline

import (
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxNamedCopies is the highest number of alerts that the error of [timeline.checkCopies] names.
const maxNamedCopies = 10

// checkCopies returns a Conflict error if a further site would get copies of alerts that have got a stricter label
// than that of the case. It gets no copies of alerts that must not leave their site.
func (t timeline) checkCopies(ctx context.Context, caseID string, invited federation.SiteID) error {
	c, err := t.store.Case(ctx, caseID)
	if err != nil || c.Participates(invited) || c.IsLocal() {
		return err
	}
	var restricted []string
	for _, in := range slices.Concat(c.Alerts, c.RemovedAlerts) {
		if in.Copy == nil || len(restricted) == maxNamedCopies {
			continue
		}
		var a federation.Alert
		if in.Origin == t.bus.Site().ID {
			a, err = t.store.Alert(ctx, in.ID)
		} else {
			a, err = t.store.AlertByOrigin(ctx, in.Origin, in.ID)
		}
		switch _, d := federation.CaseAudience(c.TLP).See(a); {
		case fault.Is(err, fault.NotFound): // this site has only the copy
		case err != nil:
			return err
		case !d.Admitted && !a.Withheld():
			restricted = append(restricted, "the alert "+a.ID+" "+d.Reason)
		}
	}
	if len(restricted) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "%s would get the copies of alerts in the case, but %s. To send them anyway, %s",
		invited, strings.Join(restricted, "; "), ask.HowToConfirm)
}

// checkLostOffer returns a Conflict error if another site may own a case without this site knowing it.
func (t timeline) checkLostOffer(ctx context.Context, caseID string) error {
	isLost, err := t.store.HasLostOffer(ctx, caseID)
	if err != nil || !isLost {
		return err
	}
	return fault.New(fault.Conflict,
		"this site has lost an offer of the case in a restore, so another site may own the case: wait until all links "+
			"work and the offer has returned. To offer it anyway, %s", ask.HowToConfirm)
}
