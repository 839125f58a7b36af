package indicatordb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// comparedEntries is the number of entries whose indicators [ReplacedUntil] holds in memory together.
const comparedEntries = 100

// ReplacedUntil finds those of the due entries that replace an indicator in an entry that stays beyond the given time.
// It returns the latest stray_at of these earlier entries, by the ID of the due entry. If the due entry were deleted
// first, a new site would read only the earlier one, and watch for a value that has ended or was withdrawn.
func ReplacedUntil(ctx context.Context, tx bun.IDB, due []logdb.Row, before time.Time) (map[string]time.Time, error) {
	byAbout := map[string][]logdb.Row{}
	for _, r := range due {
		if r.Kind == federation.EntryIndicator || r.Kind == federation.EntryIndicatorWithdrawn {
			byAbout[r.About] = append(byAbout[r.About], r)
		}
	}
	until := map[string]time.Time{}
	for _, rows := range byAbout {
		for some := range slices.Chunk(rows, comparedEntries) {
			if err := findReplaced(ctx, tx, some, before, until); err != nil {
				return nil, err
			}
		}
	}
	return until, nil
}

// findReplaced adds the result of [ReplacedUntil] for entries about the indicators of one site to until.
func findReplaced(ctx context.Context, tx bun.IDB, due []logdb.Row, before time.Time,
	until map[string]time.Time) error {
	entries, highest := map[typedValue][]*logdb.Row{}, int64(0)
	for n := range due {
		r := &due[n]
		highest = max(highest, r.Order)
		for _, i := range r.Entry().Indicators() {
			key := valueOf(i)
			entries[key] = append(entries[key], r)
		}
	}
	q := tx.NewSelect().Model((*logdb.Row)(nil)).Column("ord", "body", "stray_at").
		Where("about_id = ?", due[0].AboutID).Where("about = ?", due[0].About).Where("ord <= ?", highest).
		Where("kind = ?", federation.EntryIndicator).Where("stray_at >= ?", sqldb.Stamp(before))
	return sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		earlier := logdb.Row{Kind: federation.EntryIndicator}
		if err := scan(&earlier.Order, &earlier.Body, &earlier.StrayAt); err != nil {
			return err
		}
		for _, i := range earlier.Entry().Indicators() {
			for _, r := range entries[valueOf(i)] {
				if r.Order >= earlier.Order {
					until[r.ID] = sqldb.Latest(until[r.ID], earlier.StrayAt.Time)
				}
			}
		}
		return nil
	})
}
