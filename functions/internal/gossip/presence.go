package gossip

import (
	"context"
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// presence is the topic of each heartbeat: its site exists, or leaves.
func (s Site) presence() part { return part{read: s.readPresence} }

// Begin returns a heartbeat that only says who this site is. site is its row in the database.
func (s Site) Begin(site federation.Site, at time.Time) federation.Gossip {
	own := s.bus.Site()
	return federation.Gossip{
		Version: federation.GossipVersion, SiteID: own.ID, SiteName: own.Name, Tier: own.Tier,
		SoftwareVersion: own.Version, SentAt: at, IntervalSeconds: int(s.Interval / time.Second),
		Number: site.Heartbeats, AgentsTotal: site.AgentsTotal, AgentsOnline: site.AgentsOnline, Exchange: own.Exchange,
		Hub: site.Hub, Reach: &federation.Reach{},
	}
}

// readPresence asks for a heartbeat to the peers that are new or back, because they may not know this site. The hubs
// need the statement that admits a new one.
func (s Site) readPresence(_ context.Context, all []Received) (err error) {
	var seen, returned []federation.SiteID
	hasChanged := false
	for _, g := range all {
		hasTransition := len(g.Result.Transitions) > 0
		if g.Result.FirstSeen {
			seen = append(seen, g.SiteID)
		} else if hasTransition && !g.Leaving {
			returned = append(returned, g.SiteID)
		}
		hasChanged = hasChanged || g.Result.FirstSeen || hasTransition
	}
	if len(seen) > 0 {
		err = extrabeat.Ask(s.bus, extrabeat.Now, extrabeat.Receivers{Peers: seen, Hubs: true})
	}
	if len(returned) > 0 {
		err = errors.Join(err, extrabeat.Ask(s.bus, extrabeat.Spread, extrabeat.Receivers{Peers: returned}))
	}
	if hasChanged { // alertrelay publishes the events about the change
		err = errors.Join(err, s.bus.Wake(ask.AlertRelay))
	}
	return err
}
