package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

type sitePage struct {
	Site      federation.Site
	Status    string
	Class     string // style of the status
	Heard     string
	Trouble   []trouble
	Open      *federation.OpenAlerts
	Marks     openMarks
	Oldest    string // age of the oldest open critical alert
	Origin    string // filter of the queue
	Alerts    []wallAlert
	NoAlerts  string // why there is no list of alerts
	Link      *linkRow
	IsDown    bool // whether the link is down
	Functions []functionRow
	Failed    string
	Waited    time.Duration
}

// functionRow is a row in the table of functions. It combines the figures of all processes of a function.
type functionRow struct {
	Name, Version               string
	Processes, Requests, Errors int
	Mean                        string
}

// maxSiteAlerts is the number of open alerts on the page of a site.
const maxSiteAlerts = 8

func (k *Console) showSite(w http.ResponseWriter, r *http.Request) {
	title := "Site"
	m, err := k.readMesh(r)
	if err != nil {
		k.showError(w, r, "site", title, err)
		return
	}
	i := slices.IndexFunc(m.Sites, func(s federation.Site) bool { return string(s.ID) == r.PathValue("id") })
	if i < 0 {
		k.showError(w, r, "site", title, fault.New(fault.NotFound, "unknown site %q", r.PathValue("id")))
		return
	}
	s := m.Sites[i]
	p := newSitePage(m, s)
	if m.Open != nil {
		if p.Alerts, err = k.listOpenAlerts(r, query.Is(query.Origin, p.Origin), m.now, maxSiteAlerts); err != nil {
			p.NoAlerts = k.errorText(r, err)
		}
	}
	if p.Functions, err = k.functionsAt(r.Context(), s); err != nil {
		p.Failed = k.errorText(r, err)
	}
	k.show(w, r, http.StatusOK, "site", k.view(r, "site", s.Name, p))
}

func newSitePage(m mesh, s federation.Site) sitePage {
	p := sitePage{Site: s, Origin: ask.OriginLocal, Waited: discovery.Timeout, Status: "This site"}
	p.Trouble, _ = mesh{Problems: problems.At(s.ID, m.Problems), now: m.now}.troubles(len(m.Problems))
	if m.Open != nil {
		open := m.Open.Of(s.ID)
		p.Open, p.Marks = &open, marksOf(*m.Open)
		if open.OldestCritical != nil {
			p.Oldest = meshmap.Duration(max(m.now.Sub(*open.OldestCritical), 0)) + p.Marks.Critical
		}
	}
	if s.Local {
		return p
	}
	p.Origin, p.Status = ask.OriginSitePrefix+string(s.ID), capitalise(string(s.Status))
	for _, l := range m.Links {
		if l.Peer.ID == s.ID {
			row := m.row(l)
			p.IsDown = l.Status() == federation.Down
			p.Link, p.Heard, p.Status, p.Class = &row, m.heard(l), "Link "+strings.ToLower(row.State[:1])+row.State[1:],
				stateClasses[l.Status()]
		}
	}
	return p
}

// functionsAt returns the functions that run at a site.
func (k *Console) functionsAt(ctx context.Context, s federation.Site) ([]functionRow, error) {
	var found ask.RunningFunctions
	var err error
	if s.Local {
		found.Items, err = discovery.Functions(ctx, k.Bus.Conn(), s.ID)
	} else {
		found, err = function.Ask(ctx, k.Bus, k.Bus.Site().ID, ask.FunctionsAtPeer, ask.PeerQuery{Site: s.ID})
	}
	rows := make([]functionRow, len(found.Items))
	for i, f := range found.Items {
		rows[i] = functionRow{
			Name: f.Name, Version: f.Version, Processes: f.Replicas, Requests: f.Requests, Errors: f.Errors, Mean: "–",
		}
		if f.Requests > 0 {
			rows[i].Mean = meshmap.Milliseconds(new(float64(f.ProcessingTime.Microseconds()) / float64(f.Requests) / 1000))
		}
	}
	return rows, err
}
