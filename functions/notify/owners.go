package notify

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// aboutOwners returns the notifications about the assignments of changed alerts.
func (n notify) aboutOwners(ctx context.Context, file *target.File, events []event) ([]federation.Notification, error) {
	targets := slices.DeleteFunc(file.Sorted(), func(t *target.Target) bool { return !bool(t.Assignments) })
	if len(targets) == 0 {
		return nil, nil
	}
	var alerts []federation.Alert // each in its newest state
	for _, e := range slices.Backward(events) {
		if e.Kind == federation.AlertUpdated && e.Alert != nil &&
			!slices.ContainsFunc(alerts, func(a federation.Alert) bool { return a.ID == e.Alert.ID }) {
			alerts = append(alerts, *e.Alert)
		}
	}
	own := n.bus.Site().ID
	owners, err := n.store.OwnersOf(ctx, own, alerts)
	if err != nil {
		return nil, err
	}
	var all []federation.Notification
	for _, a := range slices.Backward(alerts) {
		if len(owners[a.ID]) == 0 {
			continue
		}
		entries, err := n.store.EntriesAbout(ctx, federation.AboutOf(own, a))
		if err != nil {
			return nil, err
		}
		for _, t := range targets {
			some, err := file.OwnerNotifications(t, own, a, entries, n.now())
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}
