package console

import (
	"net/http"
	"slices"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// awayNotice names the cause of an outage at the top of every page. New alerts of other sites are then missing at this
// site, so an empty queue is no all-clear. It also names sites that hold their alerts.
type awayNotice struct {
	Text, Href, Title string
	// Outages are the findings for the notifications of the browser.
	Outages []outage
}

// outage is the part of a finding that everyone who reads alerts may see.
type outage struct {
	Subject federation.SiteID
	Title   string
}

// showAway writes the notice. It is empty if no link is down and no site holds its alerts.
func (k *Console) showAway(w http.ResponseWriter, r *http.Request) {
	t, err := k.topology(r.Context())
	if err != nil {
		k.showError(w, r, "map", "Mesh", err)
		return
	}
	p, _ := access.PrincipalOf(r.Context())
	n := newAwayNotice(t)
	// Without an answer, /health reports the function.
	holds, err := call(r.Context(), k, ask.SharingHolds, ask.None{})
	stopsAlerts := func(h federation.Hold) bool { return h.Reason != federation.HoldRestored }
	if i := slices.IndexFunc(holds.Items, stopsAlerts); err == nil && i >= 0 {
		n.Text, n.Href, n.Title = "This site sends no alerts", "/deliveries", "Other sites miss its new alerts."
		if reason := holds.Items[i].Reason; p.May(access.SitesRead) {
			n.Title = capitalise(reason.Cause()) + ". " + reason.Solution()
		}
	}
	if !p.May(access.SitesRead) {
		n.Href = ""
	}
	k.write(w, r, http.StatusOK, "map", "away", k.view(r, "map", "Mesh", n))
}

func newAwayNotice(t federation.Topology) awayNotice {
	n := awayNotice{Href: "/mesh", Title: "New alerts of other sites may be missing here."}
	for _, s := range t.Sites {
		if s.Hold() != "" {
			n.Text = s.Name + " sends no alerts"
		}
	}
	for _, f := range t.Findings {
		if f.Status == federation.Down && len(n.Outages) < maxFindings {
			n.Text, n.Outages = t.Summary, append(n.Outages, outage{f.Subject, f.Title})
		}
	}
	return n
}
