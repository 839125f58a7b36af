package indicatordb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// exclusionRow says that a person has withdrawn a value of a list. It outlives the row of the indicator, because each
// import that contains the value extends it.
type exclusionRow struct {
	bun.BaseModel `bun:"table:indicator_exclusions,alias:x"`
	IndicatorID   string          `bun:"indicator_id,pk"`
	Until         sqldb.Timestamp `bun:"until"`
}

// excludeFromImports stores an exclusion for each withdrawn indicator whose value is in a list, and deletes its
// listings.
func excludeFromImports(ctx context.Context, tx bun.Tx, own federation.SiteID, withdrawn []federation.Indicator,
	at time.Time) error {
	ids := idsOf(own, withdrawn)
	listings, err := readListings(ctx, tx, ids)
	if err != nil {
		return err
	}
	until, byList := map[string]time.Time{}, map[string][]string{}
	for n, indicator := range withdrawn {
		id := ids[n]
		if indicator.List != "" {
			until[id] = indicator.Until
		}
		for _, l := range listings[id] {
			if byList[l.List] = append(byList[l.List], id); l.Until.After(at) {
				until[id] = sqldb.Latest(until[id], l.Until.Time)
			}
		}
	}
	if err := deleteListings(ctx, tx, byList); err != nil {
		return err
	}
	return storeExclusions(ctx, tx, until)
}

// withoutExcluded returns the indicators that have no exclusion, and the extended ends of the other exclusions.
func withoutExcluded(ctx context.Context, tx bun.Tx, own federation.SiteID,
	all []federation.Indicator) (permitted []federation.Indicator, until map[string]time.Time, err error) {
	ids, until := idsOf(own, all), map[string]time.Time{}
	for some := range slices.Chunk(ids, idBatch) {
		var rows []exclusionRow
		if err := tx.NewSelect().Model(&rows).Where("indicator_id IN ?", bun.Tuple(some)).Scan(ctx); err != nil {
			return nil, nil, err
		}
		for _, x := range rows {
			until[x.IndicatorID] = x.Until.Time
		}
	}
	for n, i := range all {
		if end, ok := until[ids[n]]; ok {
			until[ids[n]] = sqldb.Latest(end, i.Until)
		} else {
			permitted = append(permitted, i)
		}
	}
	return permitted, until, nil
}

// storeExclusions stores exclusions. The parameter until has their ends by the ID of the indicator.
func storeExclusions(ctx context.Context, tx bun.Tx, until map[string]time.Time) error {
	var rows []exclusionRow
	for id, end := range until {
		rows = append(rows, exclusionRow{IndicatorID: id, Until: sqldb.Stamp(end)})
	}
	return sqldb.ReplaceAll(ctx, tx, rows, sqldb.ReplaceOn("indicator_id", "until"))
}

func deleteExclusions(ctx context.Context, tx bun.Tx, ids []string) error {
	for some := range slices.Chunk(ids, idBatch) {
		if _, err := tx.NewDelete().Model((*exclusionRow)(nil)).Where("indicator_id IN ?", bun.Tuple(some)).
			Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}
