package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

// Limits of the wall view, so that it fits on one screen.
const (
	wallSites     = 10
	maxWallAlerts = 10
	wallTrouble   = 6
	wallOffers    = 4
	// wallSearch is the number of open alerts among which the wall looks for those that are open at their origin too.
	wallSearch = 50
)

type wallPage struct {
	Now     time.Time
	Open    *federation.OpenAlerts // of all sites
	Oldest  fact                   // number and unit of the age of the oldest critical alert
	Sites   []siteCard             // this site first
	Left    int                    // number of sites that are not shown; their links are healthy, or no worse
	Alerts  []wallAlert
	Failed  string
	Trouble []trouble

	Offers       []wallOffer // those to this site first
	MoreOffers   int         // number of offers that are not shown
	OffersFailed string
}

// wallOffer is an offer of a case from or to this site that has no answer.
type wallOffer struct{ CaseID, Heading, Title, Age string }

type wallAlert struct {
	federation.Alert
	Assets, Status, Age string
}

// trouble is something that needs a person.
type trouble struct{ Class, Title, Text string }

func (k *Console) showWall(w http.ResponseWriter, r *http.Request) {
	m, err := k.readMesh(r)
	if err != nil {
		k.showError(w, r, "wall", "Wall view", err)
		return
	}
	p := newWallPage(m)
	if principal, _ := access.PrincipalOf(r.Context()); principal.May(access.AlertsRead) {
		found, err := k.listOpenAlerts(r, federation.WorkQuery{Severity: federation.Critical})
		if err != nil {
			p.Failed = k.errorText(r, err)
		}
		p.Alerts = openAlertRows(found, m.now, maxWallAlerts)
		if err := k.addWallOffers(r, &p, m); err != nil {
			p.OffersFailed = k.errorText(r, err)
		}
	}
	title := "Wall view"
	if p.Open != nil {
		title = fmt.Sprintf("%s critical, wall view", count(p.Open.Critical))
	}
	k.show(w, r, http.StatusOK, "wall", k.view(r, "wall", title, p))
}

func newWallPage(m mesh) wallPage {
	p := wallPage{Now: m.now, Sites: []siteCard{m.hub()}}
	if slices.ContainsFunc(m.Links, func(l meshmap.Link) bool { return l.Status() == federation.Down }) {
		p.Sites[0].Class = "slow"
	}
	if m.Open != nil {
		sum := sumOpen(*m.Open)
		p.Open = &sum
		if sum.OldestCritical != nil {
			p.Oldest = ageFigure(m.now.Sub(*sum.OldestCritical))
		}
	}
	shown := m.Links[:min(len(m.Links), wallSites-1)] // the worst
	p.Left = len(m.Links) - len(shown)
	shown = slices.SortedFunc(slices.Values(shown), func(a, b meshmap.Link) int {
		return cmp.Compare(a.Peer.ID, b.Peer.ID)
	})
	for _, l := range shown {
		p.Sites = append(p.Sites, m.card(l))
	}
	for _, l := range m.Links[:min(len(m.Links), wallTrouble)] {
		if l.Status() == federation.Healthy {
			break
		}
		t := trouble{Class: linkClasses[l.Status()], Title: "Link to " + l.Peer.Name + " " + string(l.Status()) + m.since(l),
			Text: capitalise(meshmap.CauseText(l.Cause())) + "."}
		if l.Out.Latency != nil && l.Out.Latency.Loss > 0 {
			t.Text += fmt.Sprintf(" %s, %s of echoes lost.", latencyText(l.Out), meshmap.Percent(l.Out.Latency.Loss))
		}
		if n, _ := m.backlog(l.Peer.ID); n > 0 {
			t.Text += " " + plural(n, "message") + " in the backlog."
		}
		p.Trouble = append(p.Trouble, t)
	}
	return p
}

// addWallOffers adds the open offers from and to this site to the page.
func (k *Console) addWallOffers(r *http.Request, p *wallPage, m mesh) error {
	names := map[federation.SiteID]string{}
	for _, l := range m.Links {
		names[l.Peer.ID] = l.Peer.Name
	}
	for _, q := range []ask.CaseQuery{{Status: ask.CasesOffered}, {Status: ask.CasesOpen, Owner: k.Site.ID}} {
		q.Limit = federation.MaxPageLimit
		found, err := call(r.Context(), k, ask.Cases, q)
		if err != nil {
			return err
		}
		for _, c := range found.Items {
			o := c.Offer
			if o == nil || o.State != federation.OfferOpen || o.Withdrawn {
				continue
			}
			if len(p.Offers) == wallOffers {
				p.MoreOffers++
				continue
			}
			heading := "Case offered to " + nameOf(names, o.To)
			if o.To == k.Site.ID {
				heading = "Case offered by " + nameOf(names, o.From)
			}
			p.Offers = append(p.Offers, wallOffer{c.ID, heading, c.Title, meshmap.Duration(max(m.now.Sub(o.At), 0))})
		}
	}
	return nil
}

// ageFigure divides an age into a number and its unit.
func ageFigure(age time.Duration) fact {
	var n int
	var unit string
	_, _ = fmt.Sscan(meshmap.Duration(max(age, 0)), &n, &unit) // always has this form
	return fact{Value: count(n), Name: unit}
}

// listOpenAlerts returns open alerts, highest severity first.
func (k *Console) listOpenAlerts(r *http.Request, q federation.WorkQuery) ([]federation.Alert, error) {
	q.State, q.BySeverity, q.Limit = federation.WorkOpen, true, wallSearch
	found, err := call(r.Context(), k, ask.PageWork, ask.WorkRequest{WorkQuery: q})
	return found.Items, err
}

// openAlertRows returns at most limit open alerts.
func openAlertRows(found []federation.Alert, now time.Time, limit int) []wallAlert {
	var all []wallAlert
	for _, a := range found {
		if !isOpen(a) || len(all) == limit {
			continue
		}
		row := wallAlert{
			Alert: a, Assets: summarise(a.AffectedAssets, a.AssetsTotal), Age: "now", Status: capitalise(string(a.Status)),
		}
		if age := now.Sub(a.CreatedAt); age >= time.Minute {
			row.Age = meshmap.Duration(age)
		}
		all = append(all, row)
	}
	return all
}

// isOpen reports whether neither this site nor the origin has closed an alert.
func isOpen(a federation.Alert) bool {
	return federation.WorkOpen.Matches(a) && !federation.WorkClosedAtOrigin.Matches(a)
}
