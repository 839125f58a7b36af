// Package staleness lowers the stored status of links and sites whose heartbeats are missing: links to degraded and
// then down, sites to degraded and then offline.
//
// The age of a heartbeat is measured with the clock of this site, because that of the sender can be wrong.
package staleness

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// maxInterval is the longest time between two checks.
const maxInterval = 5 * time.Second

// New returns the staleness function for the site to which bus is connected. It checks the peers once per heartbeat
// interval, but at least every 5 s.
func New(heartbeatInterval time.Duration, t federation.Thresholds, st *store.Store, bus *function.Bus,
	log *slog.Logger, now func() time.Time) function.Function {
	s := staleness{t, st.MeshTables, bus, log, now}
	return function.Function{
		Name:        "staleness",
		Description: "Lowers the status of links and sites whose heartbeats are missing.",
		Triggers: []function.Trigger{
			function.Every(min(heartbeatInterval, maxInterval), s.downgradeSilent, function.Named("age")),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type staleness struct {
	thresholds federation.Thresholds
	store      store.MeshTables
	bus        *function.Bus
	log        *slog.Logger
	now        func() time.Time
}

func (s staleness) downgradeSilent(ctx context.Context) error {
	changes, err := s.store.DowngradeSilent(ctx, s.bus.Site().ID, s.now(), s.thresholds)
	if err != nil {
		return fmt.Errorf("lowering the status of silent links and sites: %w", err)
	}
	if len(changes) == 0 {
		return nil
	}
	for _, c := range changes {
		s.log.WarnContext(ctx, "heartbeats missing, status changed", "kind", c.Kind, "id", c.ID, "from", c.From, "to", c.To,
			"cause", c.Cause, "heartbeat_age_seconds", c.HeartbeatAgeSeconds)
	}
	return s.bus.Wake(ask.AlertRelay) // publishes the events that were committed with the changes
}
