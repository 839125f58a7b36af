package linkprobe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The link between two sites of a hub consists of their two links to the hub, which get an echo each second. It takes
// their state without echoes of its own: a site measures its half, and the heartbeat of the hub reports the other.

// recentEchoes is the number of echoes to the hub that are sent while another one waits for [slowTimeout].
const recentEchoes = 5

// star is the place of this site at its hub. The hub is empty at the primary and at a relay.
type star struct {
	hub    federation.SiteID
	link   federation.Link   // to the hub
	report *federation.Reach // of the hub; nil if it sends none, or if its last one has expired
	// reportEnd is the time at which the last report expires.
	reportEnd time.Time
	// behind has the peers that the hub watches for this site, and hubs the primary and the standby.
	behind, hubs map[federation.SiteID]bool
	// mayBeDue is set if a link can be due in any round: it is in relay mode, or its echo is late.
	mayBeDue bool
}

// hubOf returns the hub of this site if it watches its sites for each other, or "".
func hubOf(routes meshdb.Routes) federation.SiteID {
	own := slices.IndexFunc(routes.Sites, func(s federation.Site) bool { return s.Local })
	for _, s := range routes.Sites {
		if own >= 0 && !s.Local && s.ID == routes.Sites[own].Hub {
			return s.ID
		}
	}
	return ""
}

// starOf returns the place of this site. links must contain the link to its hub.
func (p prober) starOf(routes meshdb.Routes, links []federation.Link) star {
	s := star{hub: hubOf(routes), behind: map[federation.SiteID]bool{}, hubs: map[federation.SiteID]bool{}}
	own := p.bus.Site().ID
	for _, site := range routes.Sites {
		s.hubs[site.ID] = lostsite.IsHub(site)
	}
	var isKnown bool
	if s.link, isKnown = federation.FindLink(links, federation.LinkID(own, s.hub)); !isKnown {
		return star{hubs: s.hubs}
	}
	if at := s.link.LastHeartbeatAt; s.hubReports() && at != nil {
		s.reportEnd = at.Add(p.thresholds.Degraded)
	}
	if p.now().Before(s.reportEnd) {
		s.report = s.link.Probe.Reach
	}
	for _, site := range routes.Sites {
		isWatched := site.Hub == s.hub || s.hubReports() && site.Hub != own
		s.behind[site.ID] = isWatched && !site.Local && site.ID != s.hub && !isRelayed(routes, site.ID)
	}
	return s
}

// readStar returns the present place of this site, and all links.
func (p prober) readStar(ctx context.Context) (star, []federation.Link, error) {
	routes, err := p.store.Routes(ctx, p.bus.Site())
	if err != nil {
		return star{}, nil, err
	}
	links, err := p.store.Links(ctx)
	if err != nil {
		return star{}, nil, fmt.Errorf("reading the links: %w", err)
	}
	return p.starOf(routes, links), links, nil
}

// peers returns the number of other sites in the mesh.
func (s star) peers() int { return len(s.hubs) - 1 }

func (s star) hubReports() bool { return s.link.Probe.Reach != nil && s.link.Probe.Reach.IsHub }

// ownFault returns the fault of the connection to the hub, or "".
func (s star) ownFault() federation.EchoOutcome {
	switch state := s.link.Probe.Outcome(); {
	case state.Unreachable():
		return federation.Disconnected
	case state == federation.Lost && !s.link.Probe.ServerAnswers:
		return federation.Lost
	}
	return ""
}

// path returns the state of the way to a peer through the hub, or "" if it is unknown.
func (s star) path(peer federation.SiteID, last federation.PathFault) federation.EchoOutcome {
	switch {
	case !s.behind[peer]:
		return ""
	case s.ownFault() != "" && last.Outcome == federation.Disconnected:
		return last.Outcome
	case s.ownFault() != "":
		return s.ownFault()
	case s.report == nil && s.hubReports(): // the next report or the regular echo ends a fault
		return last.Outcome
	case s.report == nil:
		return ""
	case s.report.Unreached[peer] == federation.Disconnected,
		// After a reconnection, only a new report shows which other sites are back.
		last.Outcome == federation.Disconnected && s.link.LastHeartbeatAt.Before(last.At.Add(-reportDelay)):
		return federation.Disconnected
	case s.report.Unreached[peer] != "":
		return federation.Lost
	}
	return federation.Answered
}

// reportDelay allows for a report that arrives while the previous one is still being applied.
const reportDelay = 100 * time.Millisecond

// changedPaths returns the states of the paths that differ from the stored ones, by the ID of their link.
func (s star) changedPaths(own federation.SiteID, links []federation.Link) map[string]federation.EchoOutcome {
	paths := map[string]federation.EchoOutcome{}
	for _, l := range links {
		last := l.Probe.Path
		if now := s.path(l.Peer(own), last); now != last.Outcome && (now != federation.Answered || last.Outcome != "") {
			paths[l.ID] = now
		}
	}
	return paths
}

// explainsLosses reports whether the connection to the hub has failed during the echoes of a round.
func (s star) explainsLosses(round map[federation.SiteID]federation.Echo) bool {
	e, hasEcho := round[s.hub]
	trips := s.link.Probe.Trips[max(len(s.link.Probe.Trips)-recentEchoes, 0):]
	return !e.ServerAnswers && (!hasEcho || e.Outcome != federation.Answered || slices.Contains(trips, -1))
}

// followHub gives the links behind the hub the state of their paths, in one transaction.
func (p prober) followHub(ctx context.Context) error {
	p.following.Lock()
	defer p.following.Unlock()
	s, links, err := p.readStar(ctx)
	own, now := p.bus.Site().ID, p.now()
	paths := s.changedPaths(own, links)
	if err != nil || len(paths) == 0 {
		return err
	}
	changes, err := p.store.RecordPaths(ctx, own, paths, now, p.thresholds)
	if err != nil {
		return fmt.Errorf("recording the links behind the hub: %w", err)
	}
	var returned []federation.SiteID
	needsEchoes, wasAbsent := false, false
	for _, l := range links {
		if path, ok := paths[l.ID]; ok && l.Probe.Path.Applies() && (path == "" || path == federation.Answered) {
			needsEchoes = needsEchoes || path == "" || l.Probe.State != federation.Answered
			returned, wasAbsent = append(returned, l.Peer(own)), wasAbsent || audience.UntilAbsent(l, now) == 0
		}
	}
	if err = p.publishChanges(ctx, changes); needsEchoes {
		err = errors.Join(err, p.bus.Wake(ask.LinkProbe))
	}
	switch { // the peers may have missed heartbeats
	case s.hubs[own]:
		return errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Reach, extrabeat.ToAll))
	case wasAbsent && len(returned) <= maxLate:
		return errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Now, extrabeat.Receivers{Peers: returned}))
	case len(returned) > 0:
		return errors.Join(err, extrabeat.Ask(p.bus, extrabeat.Spread, extrabeat.Receivers{Peers: returned}))
	}
	return err
}
