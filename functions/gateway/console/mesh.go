package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

// mesh is everything that the pages of the mesh show: the links, the deliveries and the open alerts of every site.
type mesh struct {
	federation.Topology
	Own        federation.Site
	Links      []meshmap.Link // worst first
	Deliveries map[federation.SiteID]federation.Delivery
	// Open is nil if the client may not read alerts, or if the figures are not available.
	Open *federation.OpenAlertsList
	// Histories are the status changes of the links on the map in the last 24 hours, by link ID.
	Histories map[string]federation.History
	now       time.Time
}

// readMesh asks the functions of this site. Only the topology is necessary; other figures can be missing.
func (k *Console) readMesh(r *http.Request) (mesh, error) {
	m := mesh{
		Own: federation.Site{Name: k.Site.Name}, Deliveries: map[federation.SiteID]federation.Delivery{}, now: k.Now().UTC(),
	}
	var (
		all sync.WaitGroup
		err error
	)
	all.Go(func() {
		var t federation.Topology
		if t, err = call(r.Context(), k, ask.Topology, ask.None{}); err != nil {
			return
		}
		m.setTopology(t)
		west, east, _ := meshmap.Wings(m.Links)
		m.Histories = k.histories(r.Context(), slices.Concat(west, east))
	})
	all.Go(func() {
		d, err := call(r.Context(), k, ask.OutboundDeliveries, ask.None{})
		if err != nil {
			_ = k.errorText(r, err) // the table shows dashes
		}
		for _, delivery := range d.Deliveries {
			m.Deliveries[delivery.Peer] = delivery
		}
	})
	all.Go(func() { m.Open = k.openAlerts(r) })
	all.Wait()
	return m, err
}

func (m *mesh) setTopology(t federation.Topology) {
	m.Topology, m.Links = t, meshmap.Links(t)
	for _, s := range t.Sites {
		if s.Local {
			m.Own = s
		}
	}
}

// openAlerts returns the numbers of open alerts, or nil if the client may not read alerts or they are not available.
func (k *Console) openAlerts(r *http.Request) *federation.OpenAlertsList {
	if p, _ := access.PrincipalOf(r.Context()); !p.May(access.AlertsRead) {
		return nil
	}
	open, err := call(r.Context(), k, ask.OpenAlerts, ask.None{})
	if err != nil {
		_ = k.errorText(r, err) // the pages show no figures
		return nil
	}
	return &open
}

// histories returns the status changes of several links in the last 24 hours. Links without an answer are missing.
func (k *Console) histories(ctx context.Context, links []meshmap.Link) map[string]federation.History {
	found := make(map[string]federation.History, len(links))
	var (
		mu  sync.Mutex
		all sync.WaitGroup
	)
	for _, l := range links {
		all.Go(func() {
			h, err := call(ctx, k, ask.LinkHistory, ask.HistoryOf{LinkID: l.ID})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found[l.ID] = h
		})
	}
	all.Wait()
	return found
}

// statusSince returns when a link got its current status, or the zero time if the history does not contain this.
func statusSince(h federation.History, current federation.LinkStatus) time.Time {
	for _, t := range h.Transitions { // newest first
		if t.To != string(current) {
			break
		}
		if t.From != t.To { // otherwise only the cause changed
			return t.At
		}
	}
	return time.Time{}
}

// since returns the text " since 15:04", or nothing if the time is unknown.
func (m mesh) since(l meshmap.Link) string {
	at := statusSince(m.Histories[l.ID], l.Status())
	if at.IsZero() {
		return ""
	}
	return " since " + shortTime(at, m.now)
}

// shortTime formats a time of today as 15:04, and another one with its day. It names the zone, because the browser does
// not convert times inside sentences.
func shortTime(at, now time.Time) string {
	at, now = at.UTC(), now.UTC()
	if at.YearDay() == now.YearDay() && at.Year() == now.Year() {
		return at.Format("15:04 UTC")
	}
	return at.Format("2 Jan 15:04 UTC")
}

// backlog returns the number of messages that wait for a peer. known is false if the ledger did not answer.
func (m mesh) backlog(peer federation.SiteID) (n int, known bool) {
	d := m.Deliveries[peer]
	if d.Pending == nil {
		return 0, false
	}
	return *d.Pending, true
}

// siteCard is a site on the map or on the wall.
type siteCard struct {
	Link, Name string
	Peer       federation.SiteID
	Heard      string // when the last heartbeat arrived
	Away       bool   // whether the link is down
	Open       *federation.OpenAlerts
	More       bool // whether Open contains only the newest alerts
	Details    string
	// Class is the style of the link. Upper and Lower are the texts above and below it.
	Class        string
	Upper, Lower lineText
	// State is the link in one line, for the wall.
	State string
}

// lineText is a text that begins with a highlighted part.
type lineText struct{ Strong, Text string }

func (m mesh) card(l meshmap.Link) siteCard {
	status := l.Status()
	c := siteCard{
		Link: l.ID, Name: l.Peer.Name, Peer: l.Peer.ID, Away: status == federation.Down, Heard: "no heartbeat yet",
		Class: linkClasses[status],
	}
	if at := l.LastHeartbeatAt; at != nil {
		switch age := max(m.now.Sub(*at), 0); {
		case !c.Away:
			c.Heard = "heartbeat " + meshmap.Duration(age) + " ago"
		case age < time.Hour:
			c.Heard = "last heartbeat " + meshmap.Duration(age) + " ago"
		default:
			c.Heard = "last heartbeat " + shortTime(*at, m.now)
		}
	}
	if m.Open != nil {
		open := m.Open.Of(l.Peer.ID)
		c.Open, c.More, c.Details = &open, m.Open.More, openDetails(open, m.now)
		if c.Away && l.LastHeartbeatAt != nil {
			c.Details = fmt.Sprintf("%d high, as of %s", open.High, shortTime(*l.LastHeartbeatAt, m.now))
		}
	}
	waiting, _ := m.backlog(l.Peer.ID)
	c.Upper, c.Lower = lineText{latencyText(l.Out), "from " + m.Own.Name},
		lineText{latencyText(l.Back), "from " + l.Peer.Name}
	c.State = "Link healthy, " + latencyText(l.Out)
	cause := meshmap.CauseText(l.Cause())
	switch {
	case c.Away:
		c.Upper, c.Lower = lineText{Strong: "Down" + m.since(l)}, lineText{Text: cause}
		c.State = "Link down"
		if waiting > 0 {
			c.Lower.Text, c.State = "backlog: "+count(waiting), c.State+", backlog "+count(waiting)
		}
	case status == federation.LinkDegraded:
		worse := l.Out
		if l.Out.Status != federation.LinkDegraded {
			worse = l.Back
		}
		c.Lower = lineText{Strong: cause}
		if worse.Latency != nil && worse.Latency.Loss > 0 {
			c.Lower = lineText{Strong: meshmap.Percent(worse.Latency.Loss) + " lost"}
		} else if waiting > 0 {
			c.Lower.Text = "backlog: " + count(waiting)
		}
		c.State = "Link degraded, " + cause
	}
	return c
}

var linkClasses = map[federation.LinkStatus]string{federation.LinkDegraded: "slow", federation.Down: "cut"}

// latencyText returns the median latency of a direction.
func latencyText(h meshmap.Half) string {
	if h.Latency == nil || h.Latency.MedianMs == nil {
		return "latency unknown"
	}
	return meshmap.Milliseconds(h.Latency.MedianMs)
}

// openDetails returns the age of the oldest open critical alert and the number of open high alerts.
func openDetails(o federation.OpenAlerts, now time.Time) string {
	var parts []string
	if o.OldestCritical != nil {
		parts = append(parts, "oldest "+meshmap.Duration(max(now.Sub(*o.OldestCritical), 0)))
	}
	return strings.Join(append(parts, count(o.High)+" high"), ", ")
}

// sum returns the open alerts of all sites.
func sumOpen(l federation.OpenAlertsList) federation.OpenAlerts {
	var sum federation.OpenAlerts
	for _, o := range l.Items {
		sum.Critical, sum.High = sum.Critical+o.Critical, sum.High+o.High
		if sum.OldestCritical == nil || o.OldestCritical != nil && o.OldestCritical.Before(*sum.OldestCritical) {
			sum.OldestCritical = o.OldestCritical
		}
	}
	return sum
}
