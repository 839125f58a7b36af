package indicatordb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
)

// ApplyReceived is [Apply] for entries from a peer. After a restore, they include entries that this site has lost.
// These have a higher order than the entries that the site has written since, so it writes the later ones again. A
// withdrawal that returns stays in force.
func ApplyReceived(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID, entries []federation.Entry,
	at time.Time) error {
	var returned []federation.Indicator
	for _, e := range entries {
		if e.Site == own {
			returned = append(returned, e.Indicators()...)
		}
	}
	before, err := readIndicators(ctx, tx, own, returned)
	if err != nil {
		return err
	}
	if err := Apply(ctx, tx, head, own, entries, at); err != nil {
		return err
	}
	after, err := readIndicators(ctx, tx, own, returned)
	if err != nil {
		return err
	}
	var added, withdrawn []federation.Indicator
	for _, id := range slices.Sorted(maps.Keys(before)) {
		switch was, now := before[id], after[id]; {
		case was.EntryID == now.EntryID, now.Withdrawn && was.TLP.Shareable(), !was.UpdatedAt.After(now.UpdatedAt.Time):
		case was.Withdrawn:
			withdrawn = append(withdrawn, now.indicator())
		case was.TLP.Shareable():
			added = append(added, was.indicator())
		default: // the peers do not get the new entry
			added, withdrawn = append(added, was.indicator()), append(withdrawn, now.indicator())
		}
	}
	if err := appendIndicators(ctx, tx, head, own, federation.EntryIndicatorWithdrawn, withdrawn, at); err != nil {
		return err
	}
	return appendIndicators(ctx, tx, head, own, federation.EntryIndicator, added, at)
}
