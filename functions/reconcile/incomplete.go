package reconcile

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// withIncomplete returns the IDs of the lost alerts, and of those copies of a peer that may have newer content than
// another peer has returned; see [federation.Alert.MayLackContent]. The versions do not show this, so an open recovery
// asks each peer. Call it after the lost alerts were read, so that it finds an alert that returns in between.
func (r reconciler) withIncomplete(ctx context.Context, peer federation.SiteID, lost []string,
	copies []federation.Held) ([]string, error) {
	if len(copies) == 0 {
		return lost, nil
	}
	last, err := r.recovery.Last(ctx)
	if err != nil || !last.IsOpen() { // a later return could be taken for the sign of another restore
		return lost, err
	}
	isAwaited, err := r.recovery.AwaitsReturn(ctx, peer)
	if err != nil || !isAwaited {
		return lost, err
	}
	wanted := slices.Clone(lost)
	err = r.store.LocalStates(ctx, idsOf(copies), func(a federation.Alert, _ bool) {
		if a.MayLackContent() && !slices.Contains(lost, a.ID) {
			wanted = append(wanted, a.ID)
		}
	})
	if err != nil {
		return nil, err
	}
	return r.store.WithoutErasedAlerts(ctx, r.bus.Site().ID, wanted)
}
