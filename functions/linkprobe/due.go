package linkprobe

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function/starved"
)

// Links without alerts get at most relayedBurst times their regular number of echoes, but at least minRelayedEchoes per
// round. A late echo makes the next one due at once, so an overloaded mesh would otherwise probe all pairs of sites in
// every round, and never recover.
const relayedBurst, minRelayedEchoes = 3, 8

// maxChecks limits the echoes per round to connected peers behind the hub that have lost their last one.
const maxChecks = 4

// due returns the peers to which an echo is due, with the intervals of their links. It first updates the links that
// have missed a change of their path.
func (p prober) due(ctx context.Context) (map[federation.SiteID]time.Duration, star, error) {
	own := p.bus.Site().ID
	routes, err := p.routes(ctx, p.bus.Site())
	if err != nil {
		return nil, star{}, err
	}
	due := map[federation.SiteID]time.Duration{}
	pause := max(min(pace.Pause(len(routes.To)), p.relayedInterval), interval)
	links, err := p.candidates(ctx, routes, pause)
	if err != nil {
		return nil, star{}, fmt.Errorf("reading the links: %w", err)
	}
	p.buffer.begin(own, links)
	s := p.starOf(routes, links)
	if len(s.changedPaths(own, links)) > 0 {
		if err := p.followHub(ctx); err != nil {
			return nil, s, err
		}
	}
	slices.SortFunc(links, func(a, b federation.Link) int { return a.Probe.At.Compare(b.Probe.At) })
	now, shortest := p.now(), intervalFor(len(routes.Peers()))
	longest := max(p.relayedInterval, shortest)
	often := min(max(pace.Pause(len(routes.Peers())).Truncate(interval), shortest), longest)
	schedule := newTurns(own, longest, s, links)
	inTurn := pace.EchoInterval(s.peers()-1, longest)
	s.mayBeDue = len(routes.To) > 0
	left, checks := max(int(relayedBurst*time.Duration(len(routes.To))*pause/longest), minRelayedEchoes), maxChecks
	for _, l := range links {
		peer := l.Peer(own)
		isDue := func(every time.Duration) bool { return l.Probe.Due(now, every, federation.Shift(own, peer, every)) }
		switch relayed := isRelayed(routes, peer); {
		case s.hubs[peer] && s.ownFault() != "": // the site may be connected to the other hub
			due[peer] = shortest
		case s.behind[peer] && p.links.isWaiting(peer):
			s.mayBeDue = true
		case s.behind[peer] && needsCheck(l) && l.Probe.State.Unreachable(): // the own server answers these
			due[peer] = shortest
		case s.behind[peer] && needsCheck(l) && checks > 0:
			due[peer] = shortest
			checks--
		case s.behind[peer] && s.hubReports() && canWait(l, now) && p.isStarved():
			// The hub and the heartbeats still watch this link.
		case s.behind[peer]:
			every := longest
			if s.link.Probe.ServerAnswers || !s.hubReports() && !isSteady(l) || findings.IsLossy(l) {
				every = often // the hub does not watch this link, sends no report of a lossy line, or only echoes end a finding
			} else if s.report != nil && schedule.isQuiet(l, now) {
				every = inTurn
			}
			if schedule.isDue(l, every, now) {
				due[peer] = every
			}
		case !relayed && p.skipsEcho(l):
		case !relayed && isDue(shortest):
			due[peer] = shortest
		case relayed && left > 0 && isDue(longest):
			due[peer] = longest
			left--
		}
	}
	return due, s, nil
}

// needsCheck reports whether the echoes of a link have failed although its path works.
func needsCheck(l federation.Link) bool {
	return l.Probe.State != "" && !l.Probe.Path.Applies() && (l.Probe.State != federation.Answered || l.Probe.Doubted())
}

// canWait reports whether a starved site may postpone the regular echo of a link. A fault needs echoes to stay visible,
// and to end.
func canWait(l federation.Link, now time.Time) bool {
	isFine := l.Status == federation.Healthy && !l.Probe.Path.Applies() && !findings.IsLossy(l)
	return isFine && now.Sub(l.Probe.At).Abs() < starved.MaxDelay
}

// starvedInterval is the time between two echoes of a starved site on a link that otherwise gets one per second.
const starvedInterval = 5 * time.Second

// skipsEcho reports whether the site is starved, and the last echo of a link is recent and was answered.
func (p prober) skipsEcho(l federation.Link) bool {
	last := p.buffer.lastAt(l.Peer(p.bus.Site().ID), l.Probe)
	return l.Probe.State == federation.Answered && !l.Probe.Doubted() && p.now().Sub(last).Abs() < starvedInterval &&
		p.isStarved()
}

// intervalFor returns the time between two echoes to each of n peers.
func intervalFor(n int) time.Duration {
	return interval * time.Duration(max((n+maxRate-1)/maxRate, 1))
}

// candidates returns the links for which an echo may be due. If pause is longer than the interval, it includes the
// links without alerts only once per pause, so that a site in a large mesh does not read all links every second.
func (p prober) candidates(ctx context.Context, routes meshdb.Routes, pause time.Duration) ([]federation.Link, error) {
	now := p.now()
	if pause <= interval || now.Sub(time.UnixMilli(p.lastFullRound.Load())).Abs() >= pause-interval/2 {
		p.lastFullRound.Store(now.UnixMilli())
		return p.store.Links(ctx)
	}
	return p.store.LinksTo(ctx, p.bus.Site().ID, slices.DeleteFunc(routes.Peers(), func(peer federation.SiteID) bool {
		return isRelayed(routes, peer)
	}))
}

// isRelayed reports whether the link to a peer carries no alerts in either direction.
func isRelayed(routes meshdb.Routes, peer federation.SiteID) bool {
	route, found := routes.To[peer]
	return found && !route.Direct && routes.From[peer]
}

// rest is a time in which only the hub gets echoes, so that a site need not read all its links every second.
type rest struct {
	star
	until time.Time
}

// dueOrResting is [prober.due], but reads only the link to the hub while that is steady and no other echo was due.
func (p prober) dueOrResting(ctx context.Context) (map[federation.SiteID]time.Duration, star, error) {
	own := p.bus.Site().ID
	if r := p.rest.Load(); r != nil && time.Now().Before(r.until) {
		links, err := p.store.LinksTo(ctx, own, []federation.SiteID{r.hub})
		if err == nil && len(links) == 1 && isSteady(links[0]) {
			if p.buffer.begin(own, links); p.skipsEcho(links[0]) {
				return nil, r.star, nil
			}
			return map[federation.SiteID]time.Duration{r.hub: interval}, r.star, nil
		}
	}
	due, s, err := p.due(ctx)
	isOnlyHub := len(due) == 0 || len(due) == 1 && due[s.hub] == interval
	if p.rest.Store(nil); s.report != nil && isOnlyHub && !s.mayBeDue {
		p.rest.Store(&rest{s, time.Now().Add(min(pace.RouteAge(s.peers()), p.relayedInterval/3))})
	}
	return due, s, err
}
