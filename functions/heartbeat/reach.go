package heartbeat

import (
	"context"
	"errors"
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxAbsent limits the size of the gossip. For further origins, the peers forward more than this site needs.
const maxAbsent = 100

// addReach adds the sites that this site does not reach to the gossip.
func (h heartbeat) addReach(ctx context.Context, g *federation.Gossip, links []federation.Link,
	routes meshdb.Routes) error {
	if slices.ContainsFunc(routes.Sites, func(s federation.Site) bool { return s.Local && lostsite.IsHub(s) }) {
		g.Reach = h.reportOfHub(g, links)
	}
	p, err := h.store.Presence(ctx, g.SiteID)
	if err != nil || len(p.Away) == 0 {
		return err
	}
	absent, _, errAbsent := h.store.Absent(ctx, g.SiteID, p, g.SentAt)
	reader, err := h.store.AsReader(ctx)
	g.Reach.Absent = map[federation.SiteID]int64{}
	for _, origin := range absent[:min(len(absent), maxAbsent)] {
		g.Reach.Absent[origin] = reader.Sites[origin].Read
	}
	return errors.Join(errAbsent, err)
}

func (h heartbeat) reportOfHub(g *federation.Gossip, links []federation.Link) *federation.Reach {
	r := &federation.Reach{
		IsHub: true, Unreached: map[federation.SiteID]federation.EchoOutcome{}, Loss: findings.Losses(g.SiteID, links),
	}
	for _, l := range links {
		switch status, cause := h.thresholds.Judge(0, l.Probe, g.SentAt); { // each site gets the heartbeats itself
		case status == federation.Down:
			r.Unreached[l.Peer(g.SiteID)] = federation.Disconnected
		case cause == federation.EchoLost:
			r.Unreached[l.Peer(g.SiteID)] = federation.Lost
		}
	}
	return r
}
