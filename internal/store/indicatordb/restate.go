package indicatordb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ApplyReceived is [Apply] for entries from a peer. After a restore, they include entries that this site has lost.
// These can have a higher order than the entries that the site has written since, so it writes the later ones again. A
// withdrawal that returns stays in force.
func ApplyReceived(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	first := map[string]indicatorRow{}            // the first returned change of each indicator
	returned := map[string]federation.Indicator{} // the last returned change of each indicator
	for _, e := range slices.SortedFunc(slices.Values(entries), federation.CompareEntries) {
		if e.Site != own {
			continue
		}
		for _, i := range changesIn(e) {
			r := indicatorRowOf(i)
			r.Order = e.Order
			if _, isKnown := first[r.ID]; !isKnown {
				first[r.ID] = r
			}
			returned[r.ID] = i
		}
	}
	ids := slices.Sorted(maps.Keys(returned))
	before, err := indicatorsByID(ctx, tx, ids)
	if err != nil {
		return err
	}
	if err := Apply(ctx, tx, head, own, entries, at); err != nil {
		return err
	}
	after, err := indicatorsByID(ctx, tx, ids)
	if err != nil {
		return err
	}
	// The recall includes the erased values, so that none of them is written again with the others of its entry.
	restricted, err := repeatErasures(ctx, tx, head, own, first, after, at)
	if err != nil {
		return err
	}
	var withdrawn, added []federation.Indicator
	labelled := map[federation.TLP][]string{} // the IDs of the restricted ones
	for _, id := range ids {
		was, lost := before[id], returned[id]
		if !was.UpdatedAt.After(lost.Updated) {
			continue
		}
		isReplaced, isShared := was.EntryID != after[id].EntryID, was.TLP.Shareable()
		if !isShared {
			restricted, labelled[was.TLP] = append(restricted, lost), append(labelled[was.TLP], id)
		}
		if lost.Withdrawn && (isShared || !isReplaced) || isShared && !isReplaced {
			continue
		}
		if was.Withdrawn {
			withdrawn = append(withdrawn, was.indicator())
		} else {
			added = append(added, was.indicator())
		}
	}
	for label, some := range labelled { // an erasure must know that the peers have had them
		if err := recordDecision(ctx, tx, some, label, at); err != nil {
			return err
		}
	}
	if err := recallValues(ctx, tx, head, own, restricted, at); err != nil {
		return err
	}
	if err := appendIndicators(ctx, tx, head, own, federation.EntryIndicatorWithdrawn, withdrawn, at); err != nil {
		return err
	}
	if err := appendIndicators(ctx, tx, head, own, federation.EntryIndicator, added, at); err != nil {
		return err
	}
	return repeatDecisions(ctx, tx, head, own, entries, at)
}
