// Package topologyquery answers requests about the sites and links of the mesh as this site sees them, and exports them
// as metrics. It also runs the checks of the site, and lists its problems.
//
// Every response applies the present age of the heartbeats to the stored status. So it never shows a silent site or
// link as healthy, even before the function staleness has updated the stored status.
package topologyquery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/backlog"
	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/functions/internal/problemlist"
	"github.com/auroramesh/auroramesh/functions/topologyquery/internal/meshmetrics"
	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// topologyCacheTime is the time for which a topology is cached. After an event, the console waits for this time before
	// it requests the topology, so that the response includes the change.
	topologyCacheTime = 50 * time.Millisecond
	// maxTransitions is the maximum number of transitions in the history of a link, so that the history fits into a NATS
	// message of 1 MiB.
	maxTransitions = 2000
)

// New returns the topologyquery function for the site to which bus is connected. checks finds the problems of the site.
func New(t federation.Thresholds, checks *health.Site, st *store.Store, bus *function.Bus, reg prometheus.Registerer,
	now func() time.Time) function.Function {
	q := query{thresholds: t, store: tablesOf(st), bus: bus, now: now}
	metrics := meshmetrics.Register(reg, q.topology, st.MeshTables, bus)
	transitions := subject.Event(bus.Site().ID, federation.LinkTransition)
	list := problemlist.New(checks)
	return function.Function{
		Name:        "topologyquery",
		Description: "Returns the sites and links of the mesh as this site sees them, and deletes removed sites.",
		Triggers: []function.Trigger{
			// With one instance, requests that arrive while a topology is read wait for it and share the response.
			function.Reply(ask.Topology, q.topology, function.CacheFor(topologyCacheTime), function.Parallel(1)),
			function.Reply(ask.Sites, q.sites),
			function.Reply(ask.ForgetSite, q.forget),
			function.Reply(ask.LinkHistory, q.history),
			function.On(transitions, metrics.CountTransition, function.Named("count")),
			function.Reply(ask.LinkLatency, q.latency),
			function.Reply(problems.List, list.Answer),
			function.Background(list.Keep, function.Named("checks")),
			function.Reply(problems.Mark, list.Mark, function.Parallel(1)),
			function.Reply(problems.Unmark, list.Unmark, function.Parallel(1)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type query struct {
	thresholds federation.Thresholds
	store      tables
	bus        *function.Bus
	now        func() time.Time
}

func (q query) topology(ctx context.Context, _ ask.None) (federation.Topology, error) {
	t, err := q.store.Topology(ctx, q.bus.Site().ID, q.now().UTC(), q.thresholds)
	return findings.Explain(t), err
}

func (q query) sites(ctx context.Context, p ask.Page) (ask.List[federation.Site], error) {
	own := q.bus.Site().ID
	sites, err := q.store.Sites(ctx, own)
	if err != nil {
		return ask.List[federation.Site]{}, fmt.Errorf("reading the sites: %w", err)
	}
	sites = findings.Explain(federation.Topology{SiteID: own, Sites: sites}).Sites // for the roles and hubs
	page := federation.PageOf(sites, p, func(s federation.Site) string { return string(s.ID) },
		func(s federation.Site, position string) bool { // this site comes first, and the others follow by ID
			return s.ID != own && (position == string(own) || string(s.ID) > position)
		})
	now := q.now()
	for i := range page.Items {
		page.Items[i] = page.Items[i].At(now, q.thresholds)
	}
	return page, nil
}

// forget deletes a peer that was removed from the mesh. It also deletes the consumers from which the peer pulled
// alerts.
func (q query) forget(ctx context.Context, of ask.SiteQuery) (federation.Site, error) {
	own := q.bus.Site().ID
	site, err := q.store.ForgetSite(ctx, own, of.Site, q.now())
	if err != nil {
		return federation.Site{}, err
	}
	err = errors.Join(backlog.Delete(ctx, q.bus, of.Site), peerchange.ReportRoutes(q.bus))
	return site.At(q.now(), q.thresholds), err
}

// history returns the status history of a link. If the requested period has too many transitions, the result contains
// only the newest ones and a shorter period.
func (q query) history(ctx context.Context, h ask.HistoryOf) (federation.History, error) {
	to := q.now().UTC()
	from := to.Add(-period(h))
	l, found, err := q.store.FindLink(ctx, h.LinkID)
	if err != nil {
		return federation.History{}, fmt.Errorf("reading the link: %w", err)
	}
	if found {
		h.LinkID = l.ID
	}
	before, knownSince, transitions, err := q.store.LinkHistory(ctx, q.bus.Site().ID, h.LinkID, from, maxTransitions)
	if err != nil {
		return federation.History{}, err
	}
	if knownSince.After(from) {
		from = knownSince
	}
	if len(transitions) == maxTransitions {
		from = transitions[0].At
	}
	return federation.NewHistory(h.LinkID, from, to, before, transitions), nil
}

// latency returns the measured round-trip times of a link, with one point per time step. The last point is the current
// minute, which is not stored yet.
func (q query) latency(ctx context.Context, h ask.HistoryOf) (federation.LatencyHistory, error) {
	l, found, err := q.store.FindLink(ctx, h.LinkID)
	if err != nil {
		return federation.LatencyHistory{}, fmt.Errorf("reading the link: %w", err)
	}
	if !found {
		return federation.LatencyHistory{}, fault.New(fault.NotFound, "there is no link %q at this site", h.LinkID)
	}
	to := q.now().UTC()
	all := federation.LatencyHistory{LinkID: l.ID, From: to.Add(-period(h)), To: to,
		StepMinutes: federation.LatencyStep(period(h))}
	if all.Points, err = q.store.LinkMinutes(ctx, l.ID, all.From, all.To, all.StepMinutes); err != nil {
		return all, err
	}
	if l.Probe.At.After(all.From) {
		current, step := l.Probe.Minute(), time.Duration(all.StepMinutes)*time.Minute
		if n := len(all.Points); n == 0 || current.At.Sub(all.Points[n-1].At) >= step {
			all.Points = append(all.Points, current)
		}
	}
	return all, nil
}

// period returns the length of the requested history.
func period(h ask.HistoryOf) time.Duration {
	return time.Duration(cmp.Or(h.Hours, ask.DefaultHistoryHours)) * time.Hour
}
