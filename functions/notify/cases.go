package notify

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// aboutCases returns the notifications about the offers and assignments of changed cases. It overwrites ids.
func (n notify) aboutCases(ctx context.Context, file *target.File, ids []string) ([]federation.Notification, error) {
	targets := slices.DeleteFunc(file.Sorted(), func(t *target.Target) bool { return !bool(t.Offers || t.Assignments) })
	if len(targets) == 0 {
		return nil, nil
	}
	slices.Sort(ids)
	var all []federation.Notification
	for _, id := range slices.Compact(ids) {
		entries, err := n.store.EntriesAbout(ctx, federation.AboutCase(id))
		if err != nil {
			return nil, err
		}
		for _, t := range targets {
			some, err := file.CaseNotifications(t, n.bus.Site().ID, entries, n.now())
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	return all, nil
}
