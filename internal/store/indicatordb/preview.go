package indicatordb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PreviewImport returns the indicators that [Tables.ImportIndicators] would add or change, and the number of those that
// it would leave out.
func (s Tables) PreviewImport(ctx context.Context, own federation.SiteID, all []federation.Indicator,
	at time.Time) (changed []federation.Indicator, excluded int, err error) {
	err = s.db.Read(ctx, "previewing an import", func(ctx context.Context, tx bun.Tx) error {
		permitted, _, err := withoutExcluded(ctx, tx, own, all)
		if err != nil {
			return err
		}
		stored, listings, err := readWithListings(ctx, tx, idsOf(own, permitted))
		if err != nil {
			return err
		}
		changed, _, _ = additions(own, permitted, stored, listings, at)
		excluded = len(all) - len(permitted)
		return nil
	})
	return changed, excluded, err
}

// PreviewRemoval returns the indicators that [Tables.RemoveFromList] would withdraw.
func (s Tables) PreviewRemoval(ctx context.Context, own federation.SiteID, list string, all []federation.Indicator,
	at time.Time) (gone []federation.Indicator, err error) {
	ids := sqldb.Distinct(idsOf(own, all))
	err = s.db.Read(ctx, "previewing the removal from a list", func(ctx context.Context, tx bun.Tx) error {
		stored, listings, err := readWithListings(ctx, tx, ids)
		if err == nil {
			gone, _, _ = removals(list, ids, stored, listings, at)
		}
		return err
	})
	return gone, err
}
