package linkprobe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/rules/pace"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/store"
)

// The link between two sites of one hub consists of their two links to the hub, which get an echo each second. So the
// two sites rarely send each other one, until the hub announces a loss or they lose an echo to the hub.

// echoRequest is not signed, because it can only cause further echoes.
type echoRequest struct {
	// Lost lists the sites to which the sender, a hub, has just lost an echo.
	Lost []federation.SiteID `json:"lost,omitempty"`
}

var echoEndpoint = function.Endpoint[echoRequest, federation.EchoReply](ask.Echo)

// suspects are the peers whose links may just have failed.
type suspects struct {
	reports chan []federation.SiteID
	since   sync.Map // by peer, the time of the last report
}

// report passes peers to [prober.checkSuspects].
func (s *suspects) report(peers []federation.SiteID) {
	if len(peers) == 0 {
		return
	}
	select {
	case s.reports <- peers:
	default: // a hub sends far fewer, and the regular echoes continue
	}
}

func (s *suspects) contains(peer federation.SiteID) bool {
	stored, _ := s.since.Load(peer)
	since, ok := stored.(time.Time)
	return ok && time.Since(since) < maxSteady*interval
}

// sitesOf returns the peers that are connected to a hub. Sites of version 0.3.0 and older do not name their hub.
func sitesOf(routes store.Routes, hub federation.SiteID) (peers []federation.SiteID) {
	for _, s := range routes.Sites {
		if hub != "" && s.Hub == hub && !s.Local {
			peers = append(peers, s.ID)
		}
	}
	return peers
}

// announcingHub returns the hub of this site if it announces losses, or "". Relays and released versions do not.
func announcingHub(routes store.Routes) federation.SiteID {
	own := slices.IndexFunc(routes.Sites, func(s federation.Site) bool { return s.Local })
	for _, s := range routes.Sites {
		if own >= 0 && s.ID == routes.Sites[own].Hub && s.Roster != nil {
			return s.ID
		}
	}
	return ""
}

// largeMesh returns the other sites of the hub if the mesh is so large that the work for all pairs could overload it.
// Its late answers would then cause more such work.
func largeMesh(routes store.Routes) []federation.SiteID {
	if pace.IsLarge(len(routes.Peers())) {
		return sitesOf(routes, announcingHub(routes))
	}
	return nil
}

// watchedByHub returns the peers for which this site can rely on the echoes of its hub.
func (p prober) watchedByHub(routes store.Routes, links []federation.Link) map[federation.SiteID]bool {
	hub, watched := announcingHub(routes), map[federation.SiteID]bool{}
	l, found := federation.FindLink(links, federation.LinkID(p.bus.Site().ID, hub))
	if found && isSteady(l) {
		for _, peer := range sitesOf(routes, hub) {
			watched[peer] = !p.suspects.contains(peer)
		}
	}
	return watched
}

// announce informs those who rely on this site's links to the given peers: the sites whose hub it is, or this site
// itself if the link to its hub is among them.
func (p prober) announce(ctx context.Context, lost []federation.SiteID) error {
	if len(lost) == 0 {
		return nil
	}
	routes, err := p.routes(ctx, p.bus.Site())
	if hub := announcingHub(routes); slices.Contains(lost, hub) {
		p.suspects.report(sitesOf(routes, hub))
	}
	for _, peer := range sitesOf(routes, p.bus.Site().ID) {
		go func() { // a silent site must not delay the next echo
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), echoTimeout)
			defer cancel()
			if _, err := function.Ask(ctx, p.bus, peer, echoEndpoint, echoRequest{lost}); err != nil {
				p.log.DebugContext(ctx, "failed to announce lost echoes", "peer", peer, "error", err)
			}
		}()
	}
	return err
}

// checkSuspects sends an echo to each reported peer that rarely gets one, until ctx ends.
func (p prober) checkSuspects(ctx context.Context) error {
	for backoff.Sleep(ctx, recheckPause) == nil {
		select {
		case <-ctx.Done():
		case peers := <-p.suspects.reports:
			if err := p.check(ctx, peers); err != nil && ctx.Err() == nil {
				return err
			}
		}
	}
	return nil
}

func (p prober) check(ctx context.Context, peers []federation.SiteID) error {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	routes, err := p.routes(ctx, p.bus.Site())
	if err != nil {
		return err
	}
	own, due := p.bus.Site().ID, map[federation.SiteID]time.Duration{}
	links, err := p.store.LinksTo(ctx, own, slices.DeleteFunc(routes.Peers(), func(peer federation.SiteID) bool {
		return isRelayed(routes, peer) || !slices.Contains(peers, peer)
	}))
	inLargeMesh := len(largeMesh(routes)) > 0
	for _, l := range links {
		// A busy hub or peer loses many echoes, and must not get more from all sites after each.
		isRepeated := inLargeMesh && p.suspects.contains(l.Peer(own)) &&
			(len(peers) > maxLate || p.now().Sub(l.Probe.At) < slowTimeout)
		p.suspects.since.Store(l.Peer(own), time.Now())
		if (l.Probe.EverySeconds > 0 || inLargeMesh) && !isRepeated {
			due[l.Peer(own)] = interval
		}
	}
	if err != nil || len(due) == 0 {
		return err
	}
	_, err = p.runRound(ctx, due, p.sendSecond)
	return err
}

// sendSecond sends an echo after one was lost on a part of the link. If it is lost too, both count. So this site
// notices a failure as early as if it had sent the first one itself.
func (p prober) sendSecond(ctx context.Context, peer federation.SiteID) (federation.Echo, bool) {
	e, ok := p.sendRegular(ctx, peer)
	if e.Outcome == federation.Lost {
		e.Previous = &federation.Echo{At: e.At, Outcome: federation.Lost, Every: interval}
	}
	return e, ok
}
