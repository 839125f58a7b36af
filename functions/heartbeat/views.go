package heartbeat

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// viewRepeats is the number of successive heartbeats that contain a changed view of a link. A peer needs to receive
// only one of them.
const viewRepeats = 4

// maxLatencyViews limits the views that a site adds to a heartbeat only because their latency has changed.
// A busy hub changes that of all links, and forwards each view to all sites.
const maxLatencyViews = 2

// addViews adds this site's views of its links to the gossip, so that the peer at the other end knows them. A view is
// the status of a link as one of its two sites sees it. The gossip contains:
//
//   - views that have changed since they were last sent
//   - views that were sent within the last few heartbeats, because the peer may have missed one
//   - all views for peers that do not store them
//   - one other view per heartbeat, in rotation, so that every peer gets a correct view after some time
//
// It also requests the views that this site does not have. last is the time of the previous heartbeat, and relayed are
// the peers that get the alerts of this site from the primary.
func (h heartbeat) addViews(ctx context.Context, g *federation.Gossip, links []federation.Link, last time.Time,
	relayed map[federation.SiteID]meshdb.RelayedPeer) error {
	sent, err := h.store.LastSentViews(ctx)
	if err != nil {
		return err
	}
	now := g.SentAt
	g.LinksSince = now.Add(-viewRepeats * h.interval)
	if last.Before(g.LinksSince) { // after a long pause it is unknown what the peers know
		g.LinksSince, sent = now, nil
	}
	turn := federation.Turn(now, h.interval, 0)
	var changed, repeated []federation.LinkView
	for i, l := range links {
		if l.Probe.Path.Applies() && l.Cause != federation.PeerLeaving { // the peer has its own news of the hub
			l.Status, l.Probe.Path = federation.Healthy, federation.PathFault{}
		}
		v := l.At(now, h.thresholds).View(g.SiteID, now)
		peer, isRelayed := relayed[v.Peer]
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
	return h.store.SaveSentViews(ctx, changed)
}
