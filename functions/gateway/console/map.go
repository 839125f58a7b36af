package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type mapPage struct {
	Drawing     drawing
	Worst       *trouble  // the finding in the heading
	Trouble     []trouble // further findings
	MoreTrouble int       // number of findings that are not shown
	Advice      string    // for a mesh without findings
	Backlog     string
	Many        bool // the table has a filter, and no status changes next to it
	Alone       bool
	Rows        []linkRow
	Left        int // number of links that are not in the table
	Filter      linkFilter
	Total       int
	Changes     []change
}

type fact struct{ Name, Value string }

// linkRow is a row in the table of links.
type linkRow struct {
	ID, Name, State, Class   string
	Peer                     federation.SiteID
	To, From, Loss, Critical string
	Received, Backlog        string
	Waiting                  bool
	Reconciled               string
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
	if len(m.Links) <= maxHistories {
		m.Histories = k.histories(r.Context(), m.Links)
	}
	q := r.URL.Query()
	page := newMapPage(m, linkFilter{q.Get("site"), q.Get("link"), q.Get("backlog")})
	k.show(w, r, http.StatusOK, "map", k.view(r, "map", m.Summary, page))
}

func newMapPage(m mesh, filter linkFilter) mapPage {
	p := mapPage{
		Drawing: newDrawing(m), Backlog: m.backlogText(), Changes: m.changes(),
		Many: len(m.Links) > maxHistories, Alone: len(m.Links) == 0, Filter: filter, Total: len(m.Links),
	}
	if all, left := m.troubles(maxFindings); len(all) > 0 {
		p.Worst, p.Trouble, p.MoreTrouble = &all[0], all[1:], left
	} else if hubs := p.Drawing.Hubs; len(hubs) == 1 && hubs[0].Role == federation.RolePrimary && len(m.Links) > 1 {
		p.Advice = "If " + hubs[0].Name + " stops, the others cannot reach each other. A standby prevents this."
	}
	for _, l := range m.Links {
		if waiting, _ := m.backlog(l.Peer.ID); filter.matches(l, waiting) {
			p.Rows = append(p.Rows, m.row(l))
		}
	}
	p.Left = max(len(p.Rows)-tableRows, 0)
	p.Rows = p.Rows[:len(p.Rows)-p.Left]
	return p
}

// backlogText returns a sentence about the messages that wait for disturbed links, or nothing.
func (m mesh) backlogText() string {
	waiting, peers := 0, []string{}
	for _, l := range m.Links {
		if n, _ := m.backlog(l.Peer.ID); n > 0 && l.Status() != federation.Healthy {
			waiting, peers = waiting+n, append(peers, l.Peer.Name)
		}
	}
	if waiting == 0 {
		return ""
	}
	to := strings.Join(peers, " and ")
	if len(peers) > 2 {
		to = plural(len(peers), "site")
	}
	return fmt.Sprintf("%s for %s in the backlog.", plural(waiting, "message"), to)
}

func (m mesh) row(l meshmap.Link) linkRow {
	r := linkRow{
		ID: l.ID, Name: l.Peer.Name, Peer: l.Peer.ID, Class: stateClasses[l.Status()],
		State: capitalise(string(l.Status())), Received: "–",
		To: "–", From: "–", Loss: "–", Critical: "–", Backlog: "–", Reconciled: "–",
	}
	if l.Status() != federation.Healthy {
		r.State += m.sinceText(l.Since) + ", " + meshmap.CauseText(l.Cause())
	}
	if l.Out.Latency != nil {
		r.To, r.Loss = meshmap.Milliseconds(l.Out.Latency.MedianMs), meshmap.Percent(l.Out.Latency.Loss)
	}
	if l.Back.Latency != nil {
		r.From = meshmap.Milliseconds(l.Back.Latency.MedianMs)
	}
	d := m.Deliveries[l.Peer.ID]
	if m.Received != nil {
		r.Received = count(m.Received[l.Peer.ID])
	}
	if n, known := m.backlog(l.Peer.ID); known {
		r.Backlog, r.Waiting = count(n), n > 0
	}
	if m.Open != nil {
		r.Critical = count(m.Open.Of(l.Peer.ID).Critical) + marksOf(*m.Open).Critical
	}
	r.Reconciled = reconciled(d.Reconciliation, m.now)
	if l.Status() == federation.Down && d.Reconciliation != nil {
		r.Reconciled += laterUnknown
	}
	return r
}

// laterUnknown follows the result of a reconciliation with a site that is unreachable.
const laterUnknown = "; later alerts unknown"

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
