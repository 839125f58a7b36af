package notify

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// withNewResults returns those of the alerts with new results of own functions that can cause a notification. A replay
// also reaches closed alerts, and alerts whose notifications are not stored any more; they cause none.
func (n notify) withNewResults(ctx context.Context, file *target.File, ids []string) ([]federation.Alert, error) {
	if !slices.ContainsFunc(file.Sorted(), (*target.Target).NeedsResults) {
		return nil, nil
	}
	slices.Sort(ids)
	alerts, err := n.store.BriefAlerts(ctx, slices.Compact(ids), wantedSeverities(file))
	return slices.DeleteFunc(alerts, func(a federation.Alert) bool {
		return federation.WorkClosed.Matches(a) || n.now().Sub(a.CreatedAt) >= storedFor
	}), err
}

// alertsOf returns the present state of the alerts in items, with their fields and verdicts.
func (n notify) alertsOf(ctx context.Context, items []target.Item) ([]federation.Alert, error) {
	var ids []string
	for _, item := range items {
		if item.Alert != nil {
			ids = append(ids, item.Alert.ID)
		}
	}
	alerts, err := n.store.BriefAlerts(ctx, ids, federation.Severities())
	if err != nil {
		return nil, err
	}
	return alerts, n.store.AddResults(ctx, alerts)
}
