package gossip

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// pullsTimeout limits the time by which a busy JetStream can delay a heartbeat.
	pullsTimeout = time.Second
	// maxMissingPulls limits the size of the gossip.
	maxMissingPulls = 200
)

// pulls is the topic of the pull requests that wait at this site. The runtime of a peer reads it for its consumers: see
// [function.ConfirmedByGossip].
func (s Site) pulls() part {
	return part{fill: func(ctx context.Context, g *draft) error {
		g.Pulls = s.missingPulls(ctx, g.routes)
		return nil
	}}
}

// missingPulls returns the consumers of the peers at which no pull request waits. It returns nil if the peers must
// watch their requests themselves, also after an error: deliverywatch reads the same consumers and reports it.
func (s Site) missingPulls(ctx context.Context, routes meshdb.Routes) *federation.PullState {
	if s.Interval > federation.MaxPullsInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pullsTimeout)
	defer cancel()
	alerts, err := s.bus.JetStream().Stream(ctx, subject.AlertStream(s.bus.Site().ID))
	if err != nil {
		return nil
	}
	consumers, err := stream.Consumers(ctx, alerts)
	if err != nil {
		return nil
	}
	var state federation.PullState
	for _, site := range routes.Sites {
		route, isRelayed := routes.To[site.ID]
		pullsFromPrimary := isRelayed && !route.Direct
		if site.Local || site.Revoked || pullsFromPrimary {
			continue
		}
		for _, lane := range subject.AlertConsumers(site.ID) {
			if c := consumers[lane.Consumer]; c == nil || c.NumWaiting == 0 {
				state.Missing = append(state.Missing, lane.Consumer)
			}
		}
	}
	if len(state.Missing) > maxMissingPulls {
		return nil
	}
	return &state
}
