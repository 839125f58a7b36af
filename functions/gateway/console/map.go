package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

type mapPage struct {
	Facts      []string
	Hub        siteCard
	HubFacts   []fact
	West, East []siteCard
	Many       bool // the map shows only links that are not healthy
	Alone      bool
	Rows       []linkRow
	Left       int // number of links that are not in the table
	Filter     linkFilter
	Total      int
	Changes    []change
}

type fact struct{ Name, Value string }

// linkRow is a row in the table of links.
type linkRow struct {
	ID, Name, State, Class                   string
	Peer                                     federation.SiteID
	To, From, Loss, Shared, Stored, Critical string
	Backlog                                  string
	Waiting                                  bool
	Reconciled                               string
}

// change is a status change of a link.
type change struct {
	At   time.Time
	Text string
}

// linkFilter selects rows of the table of links. It exists only in a mesh with many sites.
type linkFilter struct{ Site, Status, Backlog string }

func (f linkFilter) matches(l meshmap.Link, waiting int) bool {
	text := strings.ToLower(strings.TrimSpace(f.Site))
	return (text == "" || strings.Contains(strings.ToLower(l.Peer.Name), text) ||
		strings.Contains(string(l.Peer.ID), text)) &&
		(f.Status == "" || f.Status == string(l.Status())) && (f.Backlog == "" || waiting > 0)
}

// Statuses returns the options of the filter by status.
func (f linkFilter) Statuses() []choice {
	all := []choice{{"", "All", f.Status == ""}}
	for _, s := range []federation.LinkStatus{federation.Down, federation.LinkDegraded, federation.Healthy} {
		all = append(all, choice{string(s), capitalise(string(s)), f.Status == string(s)})
	}
	return all
}

func (k *Console) showMap(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("part") == "away" {
		k.showAway(w, r)
		return
	}
	m, err := k.readMesh(r)
	if err != nil {
		k.showError(w, r, "map", "Mesh", err)
		return
	}
	q := r.URL.Query()
	page := newMapPage(m, linkFilter{q.Get("site"), q.Get("link"), q.Get("backlog")})
	k.show(w, r, http.StatusOK, "map", k.view(r, "map", meshTitle(m.Links), page))
}

func newMapPage(m mesh, filter linkFilter) mapPage {
	west, east, all := meshmap.Wings(m.Links)
	p := mapPage{Many: !all, Alone: len(m.Links) == 0, Filter: filter, Total: len(m.Links), Hub: m.hub()}
	for _, l := range west {
		p.West = append(p.West, m.card(l))
	}
	for _, l := range east {
		p.East = append(p.East, m.card(l))
	}
	p.Facts = m.facts(len(west)+len(east), all)
	p.HubFacts = m.hubFacts(all)
	for _, l := range m.Links {
		if waiting, _ := m.backlog(l.Peer.ID); filter.matches(l, waiting) {
			p.Rows = append(p.Rows, m.row(l))
		}
	}
	p.Left = max(len(p.Rows)-tableRows, 0)
	p.Rows = p.Rows[:len(p.Rows)-p.Left]
	if all {
		p.Changes = m.changes()
	}
	return p
}

// meshTitle says how many links are not healthy.
func meshTitle(links []meshmap.Link) string {
	byStatus := map[federation.LinkStatus]int{}
	for _, l := range links {
		byStatus[l.Status()]++
	}
	n, down, degraded := len(links), byStatus[federation.Down], byStatus[federation.LinkDegraded]
	are := func(n int) string {
		if n == 1 {
			return "is"
		}
		return "are"
	}
	switch {
	case n == 0:
		return "No other site yet"
	case n == 1:
		return "The link is " + string(links[0].Status())
	case down == 0 && degraded == 0:
		return fmt.Sprintf("All %s links are healthy", count(n))
	case down == 0:
		return fmt.Sprintf("%s of %s links %s degraded", count(degraded), count(n), are(degraded))
	case degraded == 0:
		return fmt.Sprintf("%s of %s links %s down", count(down), count(n), are(down))
	}
	return fmt.Sprintf("%s of %s links %s down, %s %s degraded", count(down), count(n), are(down),
		count(degraded), are(degraded))
}

// facts returns the sentences below the title.
func (m mesh) facts(shown int, all bool) []string {
	var facts []string
	if !all {
		unhealthy := 0
		for _, l := range m.Links {
			if l.Status() != federation.Healthy {
				unhealthy++
			}
		}
		switch {
		case unhealthy > shown:
			facts = append(facts, fmt.Sprintf("The map shows the worst %d.", shown))
		case unhealthy > 0:
			facts = append(facts, "The map shows only these.")
		}
	}
	waiting, peers := 0, []string{}
	for _, l := range m.Links {
		if n, _ := m.backlog(l.Peer.ID); n > 0 && l.Status() != federation.Healthy {
			waiting, peers = waiting+n, append(peers, l.Peer.Name)
		}
	}
	if waiting > 0 {
		to := "for " + strings.Join(peers, " and ")
		if len(peers) > 2 {
			to = fmt.Sprintf("for %d sites", len(peers))
		}
		facts = append(facts, fmt.Sprintf("%s %s in the backlog. Delivery continues when the link works.",
			plural(waiting, "message"), to))
	}
	return facts
}

// hub returns the card of this site.
func (m mesh) hub() siteCard {
	c := siteCard{Name: m.Own.Name, Peer: m.Own.ID, Heard: "this site"}
	if m.Open != nil {
		open := m.Open.Of(m.SiteID)
		c.Open, c.More, c.Details = &open, m.Open.More, openDetails(open, m.now)
	}
	healthy := 0
	for _, l := range m.Links {
		if l.Status() != federation.Down {
			healthy++
		}
	}
	c.State = fmt.Sprintf("%s of %s up", count(healthy), plural(len(m.Links), "link"))
	return c
}

func (m mesh) hubFacts(all bool) []fact {
	var facts []fact
	if !all {
		var medians []float64
		healthy := 0
		for _, l := range m.Links {
			if l.Status() != federation.Healthy {
				continue
			}
			healthy++
			if l.Out.Latency != nil && l.Out.Latency.MedianMs != nil {
				medians = append(medians, *l.Out.Latency.MedianMs)
			}
		}
		facts = append(facts, fact{"Healthy links", count(healthy)})
		if slices.Sort(medians); len(medians) > 0 {
			facts = append(facts, fact{"Median latency", meshmap.Milliseconds(&medians[len(medians)/2])})
		}
	}
	if m.Open != nil && len(m.Links) > 0 {
		sum := sumOpen(*m.Open)
		facts = append(facts, fact{"All sites, critical", count(sum.Critical)}, fact{"All sites, high", count(sum.High)})
	}
	return facts
}

func (m mesh) row(l meshmap.Link) linkRow {
	r := linkRow{
		ID: l.ID, Name: l.Peer.Name, Peer: l.Peer.ID, Class: linkClasses[l.Status()], State: capitalise(string(l.Status())),
		To: "–", From: "–", Loss: "–", Shared: "–", Stored: "–", Critical: "–", Backlog: "–", Reconciled: "–",
	}
	if l.Status() != federation.Healthy {
		r.State += m.since(l) + ", " + meshmap.CauseText(l.Cause())
	}
	if l.Out.Latency != nil {
		r.To, r.Loss = meshmap.Milliseconds(l.Out.Latency.MedianMs), meshmap.Percent(l.Out.Latency.Loss)
	}
	if l.Back.Latency != nil {
		r.From = meshmap.Milliseconds(l.Back.Latency.MedianMs)
	}
	d := m.Deliveries[l.Peer.ID]
	if d.LastDay != nil && d.LastDay.Shared != nil {
		r.Shared, r.Stored = count(*d.LastDay.Shared), count(d.LastDay.Stored)
	}
	if n, known := m.backlog(l.Peer.ID); known {
		r.Backlog, r.Waiting = count(n), n > 0
	}
	if m.Open != nil {
		r.Critical = count(m.Open.Of(l.Peer.ID).Critical)
	}
	r.Reconciled = reconciled(d.Reconciliation, m.now)
	return r
}

// reconciled returns the time and the result of a reconciliation, for example "15:25, none missing".
func reconciled(r *federation.Reconciliation, now time.Time) string {
	if r == nil {
		return "not yet"
	}
	var found []string
	for _, f := range []struct {
		n    int
		word string
	}{{r.Lost, "missing"}, {r.Duplicated, "duplicated"}, {r.Extra, "returned"}, {r.Refused, "rejected"}} {
		if f.n > 0 {
			found = append(found, count(f.n)+" "+f.word)
		}
	}
	if r.Lost == 0 && len(found) == 0 {
		found = []string{"none missing"}
	}
	return shortTime(r.At, now) + ", " + strings.Join(found, ", ")
}

// maxChanges is the number of status changes next to the table of links.
const maxChanges = 8

// changes returns the last status changes of all links, newest first.
func (m mesh) changes() []change {
	var all []change
	for _, l := range m.Links {
		h := m.Histories[l.ID]
		for i, t := range h.Transitions {
			if t.From == t.To {
				continue
			}
			text := "Link to " + l.Peer.Name + " is " + t.To
			if cause := meshmap.CauseText(t.Cause); cause != "" && t.To != string(federation.Healthy) {
				text += ": " + cause
			}
			if t.To == string(federation.Healthy) {
				if d := unhealthyBefore(h.Transitions[i+1:], t.At); d > 0 {
					text += " after " + meshmap.Duration(d)
				}
			}
			all = append(all, change{t.At.UTC(), text})
		}
	}
	slices.SortStableFunc(all, func(a, b change) int { return b.At.Compare(a.At) })
	return all[:min(len(all), maxChanges)]
}

// unhealthyBefore returns for how long a link had not been healthy at a time. older are the changes before that time,
// newest first. The result is 0 if they do not contain the beginning.
func unhealthyBefore(older []federation.Transition, until time.Time) time.Duration {
	for _, t := range older {
		if t.From == string(federation.Healthy) && t.To != t.From {
			return until.Sub(t.At)
		}
	}
	return 0
}
