package linkprobe

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// Links without alerts get at most relayedBurst times their regular number of echoes, but at least minRelayedEchoes per
// round. A late echo makes the next one due at once, so an overloaded mesh would otherwise probe all pairs of sites in
// every round, and never recover.
const relayedBurst, minRelayedEchoes = 3, 8

// due returns the peers to which an echo is due, with the intervals of their links.
func (p prober) due(ctx context.Context) (map[federation.SiteID]time.Duration, error) {
	own := p.bus.Site().ID
	routes, err := p.routes(ctx, p.bus.Site())
	if err != nil {
		return nil, err
	}
	due := map[federation.SiteID]time.Duration{}
	pause := max(min(pace.Pause(len(routes.To)), p.relayedInterval), interval)
	links, err := p.candidates(ctx, routes, pause)
	if err != nil {
		return nil, fmt.Errorf("reading the links: %w", err)
	}
	p.buffer.begin(own, links)
	watched := p.watchedByHub(routes, links)
	slices.SortFunc(links, func(a, b federation.Link) int { return a.Probe.At.Compare(b.Probe.At) })
	now, shortest := p.now(), intervalFor(len(routes.Peers()))
	longest := max(p.relayedInterval, shortest)
	neighbours := largeMesh(routes)
	rarely := min(2*pace.Pause(len(routes.Peers())).Round(interval), longest)
	left := max(int(relayedBurst*time.Duration(len(routes.To))*pause/longest), minRelayedEchoes)
	for _, l := range links {
		peer := l.Peer(own)
		isDue := func(every time.Duration) bool { return l.Probe.Due(now, every, federation.Shift(own, peer, every)) }
		switch relayed := isRelayed(routes, peer); {
		case !relayed && watched[peer] && isSteady(l):
			// These links share a round, and so a transaction. The first echo stores the longer interval.
			if l.Probe.EverySeconds == 0 || l.Probe.Due(now, longest, federation.Shift(own, own, longest)) {
				due[peer] = longest
			}
		case !relayed && slices.Contains(neighbours, peer) && !l.Probe.State.Unreachable():
			// While the link to the hub is not steady, all these links would change their status with each of its losses.
			shift := federation.Shift(own, own, rarely)
			if len(watched) > 0 && l.Probe.Doubted() ||
				federation.Turn(now, rarely, shift) != federation.Turn(l.Probe.At, rarely, shift) {
				due[peer] = rarely
			}
		case !relayed && isDue(shortest):
			due[peer] = shortest
		case relayed && left > 0 && isDue(longest):
			due[peer] = longest
			left--
		}
	}
	return due, nil
}

// intervalFor returns the time between two echoes to each of n peers.
func intervalFor(n int) time.Duration {
	return interval * time.Duration(max((n+maxRate-1)/maxRate, 1))
}

// candidates returns the links for which an echo may be due. If pause is longer than the interval, it includes the
// links without alerts only once per pause, so that a site in a large mesh does not read all links every second.
func (p prober) candidates(ctx context.Context, routes store.Routes, pause time.Duration) ([]federation.Link, error) {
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
func isRelayed(routes store.Routes, peer federation.SiteID) bool {
	route, found := routes.To[peer]
	return found && !route.Direct && routes.From[peer]
}
