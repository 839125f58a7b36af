package heartbeat

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/ask"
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

// pulls returns the consumers of the peers at which no pull request waits. It returns nil if the peers must watch their
// requests themselves, also after an error: deliverywatch reads the same consumers and reports it.
func (h heartbeat) pulls(ctx context.Context, routes meshdb.Routes) *federation.PullState {
	if h.interval > federation.MaxPullsInterval {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pullsTimeout)
	defer cancel()
	alerts, err := h.bus.JetStream().Stream(ctx, subject.AlertStream(h.bus.Site().ID))
	if err != nil {
		return nil
	}
	consumers, err := stream.Consumers(ctx, alerts)
	if err != nil {
		return nil
	}
	var state federation.PullState
	for _, s := range routes.Sites {
		if route, isRelayed := routes.To[s.ID]; s.Local || s.Revoked || isRelayed && !route.Direct {
			continue
		}
		for _, lane := range subject.AlertConsumers(s.ID) {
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

// onElected asks for a heartbeat after a consumer has moved to another machine, so that its peer pulls again.
func (h heartbeat) onElected(context.Context, struct{}) error {
	h.bus.WakeSoon(ask.Heartbeat, "beat")
	return nil
}
