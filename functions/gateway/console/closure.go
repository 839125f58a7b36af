package console

import (
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// adoptedFrom returns the peer whose change of the status the origin repeats in an entry, or nothing.
func adoptedFrom(e federation.Entry, items []ask.TimelineEntry) federation.SiteID {
	to := assignment.StatusOf(e).To
	if to == "" {
		return ""
	}
	for _, first := range items {
		isForAuthor := e.Person == string(first.Site) || e.Person == first.Person+"@"+string(first.Site)
		if isForAuthor && first.Site != e.Site && assignment.StatusOf(first.Entry).To == to {
			return first.Site
		}
	}
	return ""
}

// closedByOwnerAt returns the site at which an owner has closed an alert that is open at this site, or nothing.
func closedByOwnerAt(a federation.Alert) federation.SiteID {
	if a.Attention != nil && a.Attention.Reason == federation.AttentionSeverity { // it reopens copies without an entry
		return ""
	}
	for _, o := range a.Owners {
		if o.ClosedAtSite != "" && !assignment.Closes(a.Status) {
			return o.ClosedAtSite
		}
	}
	return ""
}

// ClosedOnlyAt returns the site at which an owner has closed an alert that is open here and at its origin, or nothing.
func (r alertRow) ClosedOnlyAt() federation.SiteID {
	if r.Origin != nil && !assignment.IsOpenAtOrigin(r.Alert) {
		return ""
	}
	return closedByOwnerAt(r.Alert)
}

// closureText returns [alertPage.Closure] for the reader with the name me.
func (k *Console) closureText(a federation.Alert, me string, items []ask.TimelineEntry) string {
	if site := closedByOwnerAt(a); a.Origin == nil && site != "" && site != k.Site.ID {
		return "Its owner has closed the alert only at " + string(site) + ". Close it here too, or choose another owner."
	}
	timeline := make([]federation.Entry, len(items))
	for i, e := range items {
		timeline[i] = e.Entry
	}
	if a.Origin == nil || !k.person(me).IsChosenBy(a.Origin.SiteID, timeline) {
		return ""
	}
	origin := a.Origin.SiteName
	if assignment.IsOpenAtOrigin(a) && assignment.Closes(a.Status) {
		return "The closure has not counted at " + origin + " so far. If the link works, ask there: the alert may have " +
			"changed, or the site does not let peers close its alerts."
	}
	return origin + " has assigned the alert to you."
}
