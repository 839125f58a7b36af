package alertdb

import (
	"context"
	"fmt"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// FirstRecords returns a text for the first record of each local alert, by the ID of the alert. If the alert is lost
// and its records are read again, the new alert has the same text. Records without a time of observation have none.
func FirstRecords(ctx context.Context, tx bun.IDB, ids []string) (map[string]string, error) {
	records := map[string]string{}
	for some := range slices.Chunk(ids, 1000) {
		var rows []Row
		if err := tx.NewSelect().Model(&rows).Column("id", "origin_site", "match_key", "observed_at", "first_seen_at").
			Where("?", sqldb.In("id", some)).Scan(ctx); err != nil {
			return nil, err
		}
		for _, r := range rows {
			if r.OriginSite == nil && r.MatchKey != "" && !r.ObservedAt.IsZero() {
				records[r.ID] = fmt.Sprint(r.MatchKey, "/", r.FirstSeenAt.UnixMicro())
			}
		}
	}
	return records, nil
}
