package gossip

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/auroramesh/auroramesh/functions/internal/peerchange"
	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxAbsent limits the size of the gossip. For further origins, the peers forward more than this site needs.
const maxAbsent = 100

// reach is the topic of the sites that a site does not reach. It is never repeated, because an old report of a hub
// could hide a fault. Without a report, the peers test their links themselves.
func (s Site) reach() part { return part{fill: s.fillReach, read: s.readReach} }

// fillReach adds the sites that this site does not reach to the gossip.
func (s Site) fillReach(ctx context.Context, g *draft) error {
	links, err := g.links()
	if err != nil {
		return nil // the views report it
	}
	if slices.ContainsFunc(g.routes.Sites, func(site federation.Site) bool { return site.Local && lostsite.IsHub(site) }) {
		g.Reach = s.reportOfHub(g.Gossip, links)
	}
	p, err := s.store.Presence(ctx, g.SiteID)
	if err != nil || len(p.Away) == 0 {
		return err
	}
	absent, _, errAbsent := s.store.Absent(ctx, g.SiteID, p, g.SentAt)
	reader, err := s.store.AsReader(ctx)
	if err != nil {
		return errors.Join(errAbsent, err)
	}
	g.Reach.Absent = map[federation.SiteID]int64{}
	for _, origin := range absent[:min(len(absent), maxAbsent)] {
		g.Reach.Absent[origin] = reader.Sites[origin].Read
	}
	return errAbsent
}

func (s Site) reportOfHub(g *federation.Gossip, links []federation.Link) *federation.Reach {
	r := &federation.Reach{
		IsHub: true, Unreached: map[federation.SiteID]federation.EchoOutcome{}, Loss: findings.Losses(g.SiteID, links),
	}
	for _, l := range links {
		switch status, cause := s.Thresholds.Judge(0, l.Probe, g.SentAt); { // each site gets the heartbeats itself
		case status == federation.Down:
			r.Unreached[l.Peer(g.SiteID)] = federation.Disconnected
		case cause == federation.EchoLost:
			r.Unreached[l.Peer(g.SiteID)] = federation.Lost
		}
	}
	return r
}

// readReach informs linkprobe of a changed report of a hub.
func (s Site) readReach(_ context.Context, all []Received) error {
	isNewReport := func(g Received) bool {
		return g.Reach != nil && g.Reach.IsHub && !reflect.DeepEqual(g.Reach, g.Previous.Reach)
	}
	if !slices.ContainsFunc(all, isNewReport) {
		return nil
	}
	return peerchange.ReportHub(s.bus)
}
