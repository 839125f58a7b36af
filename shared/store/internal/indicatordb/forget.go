package indicatordb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// endBatch is the number of indicators that one call of [EndOfSite] ends.
const endBatch = 1000

// EndOfSite marks active indicators of a removed site as withdrawn, at this site only. It continues after the
// indicator with the given ID, and returns the last ID that it has changed, or "" if none is left.
//
// The rows keep their order but lose the ID of their entry. So this entry applies again if the site returns and sends
// its log from the start.
func EndOfSite(ctx context.Context, tx bun.Tx, site federation.SiteID, after string,
	at time.Time) (last string, err error) {
	err = logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		var rows []indicatorRow
		if err := tx.NewSelect().Model(&rows).Where("id > ?", after).Where("site = ?", site).Where("NOT withdrawn").
			Where("until > ?", sqldb.Stamp(at)).Order("id").Limit(endBatch).Scan(ctx); err != nil || len(rows) == 0 {
			return err
		}
		for i := range rows {
			r := &rows[i]
			r.Withdrawn, r.EntryID, r.SearchAt, r.AddedAt = true, "", sqldb.Timestamp{}, head.NextArrival(at)
			// A TAXII client accepts the revocation only if it is newer, in milliseconds, than what the client has.
			r.UpdatedAt = sqldb.Stamp(sqldb.Latest(at, r.UpdatedAt.Add(time.Millisecond)))
		}
		last = rows[len(rows)-1].ID
		return replaceIndicators(ctx, tx, rows)
	})
	return last, err
}

// isForgotten reports whether [EndOfSite] has ended the indicator.
func (r indicatorRow) isForgotten() bool { return r.Withdrawn && r.EntryID == "" }
