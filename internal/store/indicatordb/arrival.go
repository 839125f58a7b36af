package indicatordb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// RenewArrivals gives indicators a new time of arrival, so that clients that read only the changes get them again.
// Only Site, Type and Value of the parameter all are used.
func (s Tables) RenewArrivals(ctx context.Context, all []federation.Indicator, at time.Time) error {
	return s.db.Write(ctx, "renewing the arrival of indicators", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			rows := make([]indicatorRow, len(all))
			for n, i := range all {
				rows[n] = indicatorRow{ID: indicatorID(i.Site, i.Type, i.Value), AddedAt: head.NextArrival(at)}
			}
			return sqldb.UpdateEach(ctx, tx, rows, "added_at")
		})
	})
}
