package console

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of the wall view, so that it fits on one screen.
const (
	maxWallAlerts = 10
	wallTrouble   = 6
	wallOffers    = 4
)

type wallPage struct {
	Now              time.Time
	Open             *federation.OpenAlerts // of all sites
	Marks            openMarks
	Oldest           fact // number and unit of the age of the oldest critical alert
	Summary, Backlog string
	Drawing          drawing
	Alerts           []wallAlert
	Failed           string
	Trouble          []trouble
	Left             int // number of findings that are not shown

	Offers       []wallOffer // those to this site first
	MoreOffers   int         // number of offers that are not shown
	OffersFailed string
}

// wallOffer is an offer of a case from or to this site that has no answer.
type wallOffer struct{ CaseID, Heading, Title, Age string }

type wallAlert struct {
	alertRow
	Age string
}

// Progress returns who works on the alert, or else its status.
func (a wallAlert) Progress() string {
	switch {
	case len(a.Owners) > 0:
		return a.OwnerNames()
	case a.Case != nil && a.Case.Closed:
		return "Case closed"
	case a.Case != nil:
		return "In a case"
	}
	return capitalise(cmp.Or(a.State, "in a case"))
}

func (k *Console) showWall(w http.ResponseWriter, r *http.Request) {
	m, err := k.readMesh(r)
	if err != nil {
		k.showError(w, r, "wall", "Wall view", err)
		return
	}
	p := newWallPage(m)
	if principal, _ := access.PrincipalOf(r.Context()); principal.May(access.AlertsRead) {
		critical := query.Is(query.Severity, string(federation.Critical))
		if p.Alerts, err = k.listOpenAlerts(r, critical, m.now, maxWallAlerts); err != nil {
			p.Failed = k.errorText(r, err)
		}
		if err := k.addWallOffers(r, &p, m); err != nil {
			p.OffersFailed = k.errorText(r, err)
		}
	}
	title := "Wall view"
	if p.Open != nil {
		title = fmt.Sprintf("%s critical, wall view", count(p.Open.Critical)+p.Marks.Critical)
	}
	k.show(w, r, http.StatusOK, "wall", k.view(r, "wall", title, p))
}

func newWallPage(m mesh) wallPage {
	p := wallPage{Now: m.now, Summary: m.Summary, Backlog: m.backlogText(), Drawing: newDrawing(m)}
	p.Trouble, p.Left = m.troubles(wallTrouble)
	if m.Open != nil {
		sum := sumOpen(*m.Open)
		p.Open, p.Marks = &sum, marksOf(*m.Open)
		if sum.OldestCritical != nil {
			p.Oldest = ageFigure(m.now.Sub(*sum.OldestCritical))
		}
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

// listOpenAlerts returns the first alerts that need work, highest severity first.
func (k *Console) listOpenAlerts(r *http.Request, term string, now time.Time, limit int) ([]wallAlert, error) {
	found, err := k.readPage(r.Context(), ask.QueryRequest{
		Query: defaultStatus + " " + term, Sort: federation.HighestSeverityFirst, Brief: true,
		Limit: max(maxWallAlerts, maxSiteAlerts),
	}, true)
	if err != nil {
		return nil, err
	}
	alerts := openAlertRows(found, now, limit)
	rows := make([]alertRow, len(alerts))
	for i, a := range alerts {
		rows[i] = a.alertRow
	}
	if err := cmp.Or(k.markCases(r.Context(), rows), k.markWork(r.Context(), rows)); err != nil { // the alerts matter more
		k.OnInternalError(r.Context(), err)
	}
	for i, row := range rows {
		if row.Fold == nil { // the case of an example says nothing about the other alerts
			alerts[i].alertRow = row
		}
	}
	return alerts, nil
}

// openAlertRows returns at most limit open alerts.
func openAlertRows(found alertrule.Page, now time.Time, limit int) []wallAlert {
	var all []wallAlert
	for _, a := range rowsOf(found, queueRequest{}, now, false)[:min(len(found.Items), limit)] {
		row := wallAlert{alertRow: a, Age: "now"}
		if age := now.Sub(a.CreatedAt); age >= time.Minute {
			row.Age = meshmap.Duration(age)
		}
		all = append(all, row)
	}
	return all
}
