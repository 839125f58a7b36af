package console

import (
	"net/http"
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// awayNotice names the cause of an outage at the top of every page. New alerts of other sites are then missing at this
// site, so an empty queue is no all-clear. It also names the worst problem of a site.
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

// showAway writes the notice. It is empty if no problem needs attention.
func (k *Console) showAway(w http.ResponseWriter, r *http.Request) {
	found := k.problems(r.Context())
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil && len(found) == 0 { // otherwise, a problem names the cause
		k.showError(w, r, "map", "Mesh", err)
		return
	}
	p, _ := access.PrincipalOf(r.Context())
	n := newAwayNotice(t, found)
	if !p.May(access.SitesRead) {
		n.Href = ""
	}
	k.write(w, r, http.StatusOK, "map", "away", k.view(r, "map", "Mesh", n))
}

func newAwayNotice(t federation.Topology, found []problems.Problem) awayNotice {
	n := awayNotice{Href: "/mesh", Title: "New alerts of other sites may be missing here."}
	for _, f := range t.Findings {
		p, _ := problems.Find(found, problems.OfFinding(f))
		if f.Status == federation.Down && p.Known == nil && len(n.Outages) < maxFindings {
			n.Outages = append(n.Outages, outage{f.Subject, f.Title})
		}
	}
	summary, all := problems.Overview(t, found)
	if len(n.Outages) > 0 || slices.ContainsFunc(all, func(p problems.Problem) bool {
		return p.Known == nil && (!problems.IsOfLink(p) || !p.Pending && problems.IsUrgent(p.Kind))
	}) {
		n.Text = summary
	}
	if len(n.Outages) == 0 {
		n.Title = "The map has the cause and the next step."
	}
	return n
}
