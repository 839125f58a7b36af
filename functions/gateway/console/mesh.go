package console

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// mesh is everything that the pages of the mesh show: the links, the deliveries and the open alerts of every site.
type mesh struct {
	federation.Topology
	Problems   []problems.Problem // of all sites
	Own        federation.Site
	Links      []meshmap.Link // worst first
	Deliveries map[federation.SiteID]federation.Delivery
	Received   map[federation.SiteID]int // alerts of the last day by origin; nil if unknown
	// Open is nil if the client may not read alerts, or if the figures are not available.
	Open *federation.OpenAlertsList
	// Histories are the status changes in the last 24 hours, by link ID. Only the map of a small mesh has them.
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
	})
	all.Go(func() {
		d, err := call(r.Context(), k, ask.OutboundDeliveries, ask.None{})
		if err != nil {
			_ = k.errorText(r, err) // the table shows dashes
		}
		m.Received = d.Received
		for _, delivery := range d.Deliveries {
			m.Deliveries[delivery.Peer] = delivery
		}
	})
	all.Go(func() { m.Open = k.openAlerts(r) })
	all.Go(func() { m.Problems = k.problems(r.Context()) })
	all.Wait()
	m.Summary, _ = problems.Overview(m.Topology, m.Problems)
	return m, err
}

// problems returns the problems of all sites, as far as the client may see them.
func (k *Console) problems(ctx context.Context) []problems.Problem {
	return problems.ForCaller(ctx, problems.Read(ctx, k.Bus, problems.Query{}))
}

func (m *mesh) setTopology(t federation.Topology) {
	t = findings.Explain(t)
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

// sinceText returns the text " since 15:04 UTC", or nothing if the time is zero.
func (m mesh) sinceText(at time.Time) string {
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

// heard returns when the last heartbeat of a peer arrived.
func (m mesh) heard(l meshmap.Link) string {
	at := l.LastHeartbeatAt
	if at == nil {
		return "no heartbeat yet"
	}
	switch age := max(m.now.Sub(*at), 0); {
	case l.Status() != federation.Down:
		return "heartbeat " + meshmap.Duration(age) + " ago"
	case age < time.Hour:
		return "last heartbeat " + meshmap.Duration(age) + " ago"
	}
	return "last heartbeat " + shortTime(*at, m.now)
}

// trouble is a problem on a page.
type trouble struct {
	Class, Title, Text, NextStep, Query string
	ID, Path, Scope                     string // for marking it as known
	IsKnown                             bool
}

func newTrouble(p problems.Problem, now time.Time) trouble {
	t := trouble{
		stateClasses[federation.LinkDegraded], p.Title, problems.Cause(p), p.NextStep, p.Query,
		p.ID, "/settings/problems/" + url.PathEscape(p.ID), problems.Scope(p), p.Known != nil,
	}
	if !p.Since.IsZero() {
		t.Text = "Since " + shortTime(p.Since, now) + ". " + t.Text
	}
	if t.IsKnown {
		t.Class, t.Text = "soft", problems.KnownText(p)+" "+t.Text
	} else if problems.IsUrgent(p.Kind) {
		t.Class = stateClasses[federation.Down]
	}
	return t
}

// troubles returns the worst problems, and the number of the others.
func (m mesh) troubles(limit int) (worst []trouble, left int) {
	_, all := problems.Overview(m.Topology, m.Problems)
	for _, p := range all[:min(len(all), limit)] {
		worst = append(worst, newTrouble(p, m.now))
	}
	return worst, len(all) - len(worst)
}

// sumOpen returns the open alerts of all sites.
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

// openMarks are the signs after the numbers of open alerts: see [plusIfLimited]. They hold for each origin.
type openMarks struct{ Critical, High string }

func marksOf(l federation.OpenAlertsList) openMarks {
	sum := sumOpen(l)
	return openMarks{plusIfLimited(sum.Critical), plusIfLimited(sum.High)}
}
