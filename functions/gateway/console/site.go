package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/meshmap"
)

type sitePage struct {
	Site      federation.Site
	Status    string
	Class     string // style of the status
	Heard     string
	Open      *federation.OpenAlerts
	Oldest    string // age of the oldest open critical alert
	Origin    string // filter of the queue
	Alerts    []wallAlert
	NoAlerts  string // why there is no list of alerts
	Link      *linkRow
	Functions []functionRow
	Failed    string
	Waited    time.Duration
}

// functionRow is a row in the table of functions. It combines the figures of all processes of a function.
type functionRow struct {
	Name, Version    string
	Requests, Errors int
	Mean             string
	processingTime   time.Duration
	processes        map[string]bool
}

// Processes returns the number of processes that run the function.
func (f functionRow) Processes() int { return len(f.processes) }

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
		found, err := k.listOpenAlerts(r, federation.WorkQuery{Origin: p.Origin})
		if err != nil {
			p.NoAlerts = k.errorText(r, err)
		}
		p.Alerts = openAlertRows(found, m.now, maxSiteAlerts)
	}
	if p.Functions, err = k.functionsAt(r.Context(), s.ID); err != nil {
		p.Failed = k.errorText(r, err)
	}
	k.show(w, r, http.StatusOK, "site", k.view(r, "site", s.Name, p))
}

func newSitePage(m mesh, s federation.Site) sitePage {
	p := sitePage{Site: s, Origin: ask.OriginLocal, Waited: statsTimeout, Status: "This site"}
	if m.Open != nil {
		open := m.Open.Of(s.ID)
		p.Open = &open
		if open.OldestCritical != nil {
			p.Oldest = meshmap.Duration(max(m.now.Sub(*open.OldestCritical), 0))
		}
	}
	if s.Local {
		return p
	}
	p.Origin, p.Status = ask.OriginSitePrefix+string(s.ID), capitalise(string(s.Status))
	for _, l := range m.Links {
		if l.Peer.ID == s.ID {
			row := m.row(l)
			p.Link, p.Heard, p.Status, p.Class = &row, m.card(l).Heard, "Link "+strings.ToLower(row.State[:1])+row.State[1:],
				stateClasses[l.Status()]
		}
	}
	return p
}

// Time limits for collecting service statistics, because the number of replies is unknown.
const (
	statsIdleTimeout = 250 * time.Millisecond // after the last reply
	statsTimeout     = 2 * time.Second        // in total
)

// functionsAt returns the functions that run at a site. It requests the statistics of all NATS micro services in the
// mesh, because a request cannot select the services of one site.
func (k *Console) functionsAt(ctx context.Context, site federation.SiteID) ([]functionRow, error) {
	nc := k.Bus.Conn()
	inbox, err := nc.SubscribeSync(nc.NewRespInbox())
	if err != nil {
		return nil, fmt.Errorf("subscribing to service statistics: %w", err)
	}
	defer func() { _ = inbox.Unsubscribe() }() // if this fails, the subscription ends with the connection
	subj, err := micro.ControlSubject(micro.StatsVerb, "", "")
	if err != nil {
		return nil, fmt.Errorf("building the subject for service statistics: %w", err)
	}
	if err := nc.PublishRequest(subj, inbox.Subject, nil); err != nil {
		return nil, fault.New(fault.Unavailable, "NATS is not reachable")
	}
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	byName := map[string]*functionRow{}
	for wait := statsTimeout; ; wait = statsIdleTimeout {
		next, cancel := context.WithTimeout(ctx, wait)
		msg, err := inbox.NextMsgWithContext(next)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout) {
			break
		}
		if err != nil {
			return nil, fault.New(fault.Unavailable, "service statistics are not available: %v", err)
		}
		addStats(byName, site, msg.Data)
	}
	lines := make([]functionRow, 0, len(byName))
	for _, l := range byName {
		l.Mean = "–"
		if l.Requests > 0 {
			ms := float64(l.processingTime.Microseconds()) / float64(l.Requests) / 1000
			l.Mean = meshmap.Milliseconds(&ms)
		}
		lines = append(lines, *l)
	}
	slices.SortFunc(lines, func(a, b functionRow) int { return cmp.Compare(a.Name, b.Name) })
	return lines, nil
}

// addStats adds the statistics of one service instance to the row of its function.
func addStats(byName map[string]*functionRow, site federation.SiteID, data []byte) {
	var s micro.Stats
	if err := json.Unmarshal(data, &s); err != nil || s.Metadata["site"] != string(site) {
		return // of another site, or not a function of the mesh
	}
	l := byName[s.Name]
	if l == nil {
		l = &functionRow{Name: s.Name, Version: s.Version, processes: map[string]bool{}}
		byName[s.Name] = l
	}
	l.processes[cmp.Or(s.Metadata[function.MetadataReplica], s.ID)] = true // older versions do not report their replica
	for _, e := range s.Endpoints {
		l.Requests += e.NumRequests
		l.Errors += e.NumErrors
		l.processingTime += e.ProcessingTime
	}
}
