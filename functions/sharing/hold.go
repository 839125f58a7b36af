package sharing

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/metric"
)

// copyInterval is the time between two comparisons of the restrictions with their copy, unless a change wakes the
// function.
const copyInterval = 10 * time.Second

// copyRestrictions keeps the restrictions equal in the database and in JetStream, and lets the peers learn of changes.
func (s sharing) copyRestrictions(ctx context.Context) error {
	isChanged, err := s.copy.Sync(ctx)
	if err != nil || s.gate.Closed {
		return err
	}
	holds, err := s.store.Holds(ctx)
	if err != nil {
		return err
	}
	if isChanged || federation.HoldUnconfirmed.In(holds) {
		return s.bus.Wake(ask.Reconcile)
	}
	return nil
}

func (s sharing) holds(ctx context.Context, _ ask.None) (ask.List[federation.Hold], error) {
	holds, err := s.store.Holds(ctx)
	return ask.List[federation.Hold]{Items: holds, Total: len(holds)}, err
}

// holdMetrics returns a collector that reads at each scrape whether the site holds its alerts.
func holdMetrics(st store.RestrictionTables) prometheus.Collector {
	const name = "aurora_sharing_hold"
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		holds, err := st.Holds(ctx)
		if err != nil {
			return err
		}
		for _, reason := range federation.HoldReasons() {
			value := 0.0
			if reason.In(holds) {
				value = 1
			}
			put(name, value, string(reason))
		}
		return nil
	}, metric.Figure{
		Name: name, Labels: []string{"reason"},
		Help: "1 while the site sends no alerts for this reason: rules_lost, no_jetstream, rebuilt, no_copy or no_policy.",
	})
}
