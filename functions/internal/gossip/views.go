package gossip

import (
	"context"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// viewRepeats is the number of successive heartbeats that contain a changed view of a link. A peer needs to receive
// only one of them.
const viewRepeats = 4

// maxLatencyViews limits the views that a site adds to a heartbeat only because their latency has changed.
// A busy hub changes that of all links, and forwards each view to all sites.
const maxLatencyViews = 2

// views is the topic of the links, as this site sees them.
func (s Site) views() part { return part{fill: s.fillViews, read: s.readViews} }

// fillViews adds this site's views of its links to the gossip, so that the peer at the other end knows them. A view is
// the status of a link as one of its two sites sees it. The gossip contains:
//
//   - views that have changed since they were last sent
//   - views that were sent within the last few heartbeats, because the peer may have missed one
//   - all views for peers that do not store them
//   - one other view per heartbeat, in rotation, so that every peer gets a correct view after some time
//
// It also requests the views that this site does not have.
func (s Site) fillViews(ctx context.Context, g *draft) error {
	links, err := g.links()
	if err != nil {
		return err
	}
	sent, err := s.store.LastSentViews(ctx)
	if err != nil {
		return err
	}
	now := g.SentAt
	g.LinksSince = now.Add(-viewRepeats * s.Interval)
	if g.previousAt.Before(g.LinksSince) { // after a long pause it is unknown what the peers know
		g.LinksSince, sent = now, nil
	}
	turn := federation.Turn(now, s.Interval, 0)
	var changed, repeated []federation.LinkView
	for i, l := range links {
		if l.Probe.Path.Applies() && l.Cause != federation.PeerLeaving { // the peer has its own news of the hub
			l.Status, l.Probe.Path = federation.Healthy, federation.PathFault{}
		}
		v := l.At(now, s.Thresholds).View(g.SiteID, now)
		peer, isRelayed := g.routes.To[v.Peer]
		v.Relayed = isRelayed && !peer.Direct
		before, known := sent[v.Peer]
		if len(changed) >= maxLatencyViews {
			before.Latency = v.Latency
		}
		switch {
		case !known || v.Differs(before) || before.At.After(now): // a time in the future: the clock was set back
			changed = append(changed, v)
		case !l.PeerKeeps || before.At.After(g.LinksSince) || turn%int64(len(links)) == int64(i):
			repeated = append(repeated, v)
		}
		if l.PeerKeeps && l.PeerView == nil && len(g.Lacks) < federation.MaxLacks {
			g.Lacks = append(g.Lacks, v.Peer)
		}
	}
	changed = changed[:min(len(changed), federation.MaxGossipLinks)] // the next gossip contains the others
	repeated = repeated[:min(len(repeated), federation.MaxGossipLinks-len(changed))]
	g.Links = slices.Concat(changed, repeated)
	return s.store.SaveSentViews(ctx, changed)
}

// readViews wakes linkprobe if any of the gossip contradicts the measured state of a link.
func (s Site) readViews(ctx context.Context, gossips []Received) error {
	own := s.bus.Site().ID
	var peers []federation.SiteID // whose links matter for the comparison
	for _, g := range gossips {
		peers = append(peers, g.SiteID)
		for _, v := range g.Links {
			if v.Status == federation.Down {
				peers = append(peers, v.Peer)
			}
		}
	}
	slices.Sort(peers)
	links, err := s.store.LinksTo(ctx, own, slices.Compact(peers))
	if err != nil {
		return fmt.Errorf("reading the links: %w", err)
	}
	if slices.ContainsFunc(gossips, func(g Received) bool { return g.Contradicts(own, links) }) {
		return s.bus.Wake(ask.LinkProbe)
	}
	return nil
}
