package linkprobe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Versions 0.4.0 and 0.5.0 know no [federation.Reach]. Their hubs announce each lost echo, and their sites then send
// the second echo themselves.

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

// announce informs the released sites of this hub that echoes to the given peers were lost.
func (p prober) announce(ctx context.Context, lost []federation.SiteID) error {
	if len(lost) == 0 {
		return nil
	}
	own := p.bus.Site().ID
	routes, err := p.routes(ctx, p.bus.Site())
	if err != nil {
		return err
	}
	links, err := p.store.LinksTo(ctx, own, sitesOf(routes, own))
	for _, l := range slices.DeleteFunc(links, func(l federation.Link) bool { return l.Probe.Reach != nil }) {
		peer := l.Peer(own)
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
	for _, l := range links {
		// A busy hub or peer loses many echoes, and must not get more from all sites after each.
		if l.Probe.EverySeconds > 0 && !p.suspects.contains(l.Peer(own)) {
			due[l.Peer(own)] = interval
		}
		p.suspects.since.Store(l.Peer(own), time.Now())
	}
	if err != nil || len(due) == 0 {
		return err
	}
	_, err = p.runRound(ctx, star{}, due, p.sendSecond)
	return err
}

// sendSecond sends an echo after one was lost on a part of the link. If it is lost too, both count. So this site
// notices a failure as early as if it had sent the first one itself.
func (p prober) sendSecond(ctx context.Context, peer federation.SiteID) (federation.Echo, bool) {
	e, ok := p.sendRegular(ctx, peer, 1, false)
	if e.Outcome == federation.Lost {
		e.Previous = &federation.Echo{At: e.At, Outcome: federation.Lost, Every: interval}
	}
	return e, ok
}
