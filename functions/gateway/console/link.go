package console

import (
	"cmp"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type linkPage struct {
	Own, Peer    federation.Site
	Class        string // style of the state
	State        string // for example "Degraded since 13:05"
	Explanation  string
	Availability string
	Periods      []choice
	Chart        template.HTML
	NoChart      string
	Values       []valueRow
	Deliveries   []deliveryRow
	Failed       string // why there are no deliveries
	Excluded     []exclusion
	Directions   []direction
	States       []stateEntry
}

// direction is one direction of a link, measured by the site From.
type direction struct {
	From string
	meshmap.Half
}

// valueRow contains values of the latency chart.
type valueRow struct {
	Time                  string
	Median, Slowest, Loss string
}

// exclusion says why alerts were not delivered.
type exclusion struct{ Alerts, Reason string }

// stateEntry is a status change of a link. Day is set if the change was on another day than the one before it.
type stateEntry struct {
	Day                 string
	At                  time.Time
	Status              federation.LinkStatus
	Class, Cause, After string
}

// periods are the periods that the page of a link offers.
var periods = []struct {
	hours int
	name  string
}{{1, "1 hour"}, {24, "24 hours"}, {7 * 24, "7 days"}, {30 * 24, "30 days"}}

func (k *Console) showLink(w http.ResponseWriter, r *http.Request) {
	title := "Link"
	hours := ask.DefaultHistoryHours
	if h := r.URL.Query().Get("hours"); h != "" {
		n, err := strconv.Atoi(h)
		if err != nil {
			n = -1 // Validate rejects it and names the allowed values
		}
		hours = n
	}
	of := ask.HistoryOf{LinkID: r.PathValue("id"), Hours: hours}
	if err := of.Validate(); err != nil {
		k.showError(w, r, "link", title, err)
		return
	}
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil {
		k.showError(w, r, "link", title, err)
		return
	}
	found, known := federation.FindLink(t.Links, of.LinkID)
	m := mesh{now: k.Now().UTC()}
	t.Links = []federation.Link{found}
	m.setTopology(t)
	if !known || len(m.Links) == 0 {
		k.showError(w, r, "link", title, fault.New(fault.NotFound,
			"unknown link %q: a site knows only its own links, not those between its peers", of.LinkID))
		return
	}
	l := m.Links[0]
	h, err := call(r.Context(), k, ask.LinkHistory, ask.HistoryOf{LinkID: l.ID, Hours: hours})
	if err != nil {
		k.showError(w, r, "link", title, err)
		return
	}
	p := newLinkPage(m, l, h, hours)
	latency, err := call(r.Context(), k, ask.LinkLatency, ask.HistoryOf{LinkID: l.ID, Hours: hours})
	if err != nil {
		p.NoChart = k.errorText(r, err)
	} else {
		p.addLatency(latency, h, l)
	}
	if d, err := call(r.Context(), k, ask.Deliveries, ask.None{}); err != nil {
		p.Failed = k.errorText(r, err)
	} else {
		p.addDeliveries(d.Deliveries, m)
	}
	k.show(w, r, http.StatusOK, "link", k.view(r, "link", m.Own.Name+" – "+l.Peer.Name, p))
}

func newLinkPage(m mesh, l meshmap.Link, h federation.History, hours int) linkPage {
	p := linkPage{
		Own: m.Own, Peer: l.Peer, Class: stateClasses[l.Status()],
		State:        capitalise(string(l.Status())) + m.sinceText(l.Since),
		Explanation:  m.explain(l),
		Availability: fmt.Sprintf("%s available since %s", meshmap.Percent(h.Availability), shortTime(h.From, m.now)),
		Directions:   []direction{{m.Own.Name, l.Out}, {l.Peer.Name, l.Back}}, States: stateEntries(h, m.now),
	}
	if e := l.ConnectionError; e != nil && !findings.Mention(m.Findings, e) {
		p.Explanation += " Connection error: " + e.Problem + "."
	}
	if h.To.Sub(h.From) > time.Duration(hours)*time.Hour-time.Minute {
		p.Availability = meshmap.Percent(h.Availability) + " available in " + meshmap.Duration(time.Duration(hours)*time.Hour)
	}
	for _, s := range periods {
		p.Periods = append(p.Periods, choice{strconv.Itoa(s.hours), s.name, s.hours == hours})
	}
	return p
}

// stateClasses are the styles of texts about a link.
var stateClasses = map[federation.LinkStatus]string{federation.LinkDegraded: "warn", federation.Down: "bad"}

// explain returns the finding that a link shows or follows, or else the problem that only the peer sees.
func (m mesh) explain(l meshmap.Link) string {
	for _, f := range m.Findings {
		if f.LinkID == cmp.Or(l.Follows, l.ID) {
			return f.Title + ". " + f.Detail + " Next step: " + f.NextStep
		}
	}
	if l.Back.Cause != "" {
		return l.Peer.Name + " reports: " + meshmap.CauseText(l.Back.Cause) + "."
	}
	return ""
}

// stateEntries returns the status changes of a link, newest first.
func stateEntries(h federation.History, now time.Time) []stateEntry {
	var all []stateEntry
	day := now.UTC().Format(time.DateOnly)
	for i, t := range h.Transitions {
		e := stateEntry{At: t.At.UTC(), Status: federation.LinkStatus(t.To), Class: stateClasses[federation.LinkStatus(t.To)],
			Cause: meshmap.CauseText(t.Cause)}
		if d := e.At.Format(time.DateOnly); d != day {
			day, e.Day = d, e.At.Format("Monday, 2 January")
		}
		if e.Status == federation.Healthy {
			if d := unhealthyBefore(h.Transitions[i+1:], t.At); d > 0 {
				e.After = "after " + meshmap.Duration(d)
			}
		}
		all = append(all, e)
	}
	return all
}

func (p *linkPage) addLatency(l federation.LatencyHistory, h federation.History, of meshmap.Link) {
	if len(l.Points) == 0 {
		p.NoChart = "No latency was measured in this period."
		return
	}
	title := fmt.Sprintf("Latency from %s to %s. The table below has the values.", p.Own.Name, p.Peer.Name)
	//nolint:gosec // meshmap escapes the title
	p.Chart = template.HTML(meshmap.Chart(l, meshmap.Periods(h, of.Out.Status), title))
	rows, step := meshmap.LatencyRows(l)
	format := "15:04"
	if step >= 24*time.Hour {
		format = "2 Jan"
	} else if l.To.Sub(l.Points[0].At) > 24*time.Hour {
		format = "2 Jan 15:04"
	}
	for _, r := range rows {
		p.Values = append(p.Values,
			valueRow{r.At.Format(format), meshmap.Milliseconds(r.Median), meshmap.Milliseconds(r.Slowest),
				meshmap.Percent(r.Loss)})
	}
}

func (p *linkPage) addDeliveries(all []federation.Delivery, m mesh) {
	for _, d := range all {
		if d.Peer != p.Peer.ID {
			continue
		}
		p.Deliveries = append(p.Deliveries, newDeliveryRow(d, m))
		if d.LastDay == nil {
			continue
		}
		by := "rejected by " + p.Peer.Name
		if d.Direction == federation.Inbound {
			by = "of " + p.Peer.Name + " rejected by this site"
		}
		for _, n := range d.LastDay.NotShared {
			p.Excluded = append(p.Excluded, exclusion{count(n.Alerts), notSharedText(n)})
		}
		if d.LastDay.Rejected > 0 {
			p.Excluded = append(p.Excluded, exclusion{count(d.LastDay.Rejected), by})
		}
	}
}

// notSharedText returns the reason why a site does not share alerts.
func notSharedText(n federation.NotShared) string {
	switch n.Rule {
	case federation.RuleFederationOff:
		return "not shared: federation is off"
	case federation.RuleTLP:
		return "not shared: restricted by the TLP label"
	case federation.RuleHolding:
		return "not shared yet: held by this site"
	case federation.RuleMuted:
		return "not shared: muted"
	case federation.RuleMinSeverity:
		return "not shared: severity too low"
	case federation.RuleSource:
		return "not shared: source " + n.Source + " is excluded"
	}
	return "not shared"
}
