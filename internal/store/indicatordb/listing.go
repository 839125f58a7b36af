package indicatordb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// listingRow says that a list contains a value whose indicator a person or another list maintains. The list that
// maintains an indicator has no such row. Listings stay at this site.
type listingRow struct {
	bun.BaseModel `bun:"table:indicator_listings,alias:l"`
	List          string          `bun:"list,pk"`
	IndicatorID   string          `bun:"indicator_id,pk"`
	Reason        string          `bun:"reason"`
	TLP           federation.TLP  `bun:"tlp"`
	Until         sqldb.Timestamp `bun:"until"`
	UpdatedAt     sqldb.Timestamp `bun:"updated_at"`
	WatchOnly     bool            `bun:"watch_only"`
}

// isConfirmedBy reports whether one of the listings lets its value into block lists at the given time.
func isConfirmedBy(listings []listingRow, at time.Time) bool {
	return slices.ContainsFunc(listings, func(l listingRow) bool {
		return l.Until.After(at) && l.TLP.Shareable() && !l.WatchOnly
	})
}

// idBatch is the number of IDs in one statement.
const idBatch = 1000

func idsOf(site federation.SiteID, all []federation.Indicator) []string {
	ids := make([]string, len(all))
	for n, i := range all {
		ids[n] = indicatorID(site, i.Type, i.Value)
	}
	return ids
}

// ImportIndicators is [Tables.AddIndicators] for the values of a list. It leaves out the values that a person has
// withdrawn, and returns their number as excluded.
func (s Tables) ImportIndicators(ctx context.Context, own federation.SiteID, all []federation.Indicator,
	at time.Time) (changed, excluded int, err error) {
	err = s.db.Write(ctx, "importing indicators", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			permitted, until, err := withoutExcluded(ctx, tx, own, all)
			if err != nil {
				return err
			}
			if err := storeExclusions(ctx, tx, until); err != nil {
				return err
			}
			excluded = len(all) - len(permitted)
			changed, err = addIndicators(ctx, tx, head, own, permitted, at)
			return err
		})
	})
	return changed, excluded, err
}

// addIndicators adds indicators of this site, and returns how many are new or changed. If a person or another list
// maintains an indicator, it stores a listing instead. The indicator of a list lasts until the latest end of all lists.
func addIndicators(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	all []federation.Indicator, at time.Time) (int, error) {
	ids := idsOf(own, all)
	stored, listings, err := readWithListings(ctx, tx, ids)
	if err != nil {
		return 0, err
	}
	changed, listed, replaced := additions(own, all, stored, listings, at)
	if err := deleteListings(ctx, tx, replaced); err != nil {
		return 0, err
	}
	err = sqldb.ReplaceAll(ctx, tx, listed,
		sqldb.ReplaceOn("list, indicator_id", "reason", "tlp", "until", "updated_at", "watch_only"))
	if err != nil {
		return 0, err
	}
	return len(changed), appendChanged(ctx, tx, head, own, stored, changed, at)
}

// additions returns what adding indicators changes: the indicators, the new listings, and for each list the IDs of the
// indicators whose listings are outdated.
func additions(own federation.SiteID, all []federation.Indicator, stored map[string]indicatorRow,
	listings map[string][]listingRow, at time.Time) (
	changed []federation.Indicator, listed []listingRow, replaced map[string][]string) {
	ids, replaced := idsOf(own, all), map[string][]string{}
	for n, i := range all {
		r, others := stored[ids[n]], listings[ids[n]]
		var was listingRow
		if k := slices.IndexFunc(others, func(l listingRow) bool { return l.List == i.List }); k >= 0 {
			was, others = others[k], slices.Delete(slices.Clone(others), k, k+1)
			replaced[i.List] = append(replaced[i.List], ids[n])
		}
		i.Site, i.TLP = own, cmp.Or(i.TLP, label.Strictest(was.TLP, r.TLP)).OrDefault()
		i.WatchOnly = i.WatchOnly && i.TLP.Shareable()
		switch {
		case i.List == "": // a person replaces the indicator
		case r.isActive(at) && r.List != i.List:
			listed = append(listed, listingRow{
				List: i.List, IndicatorID: r.ID, Reason: i.Reason, TLP: i.TLP, Until: sqldb.Stamp(i.Until),
				UpdatedAt: sqldb.Stamp(at), WatchOnly: i.WatchOnly,
			})
			until, tlp, watchOnly := i.Until, i.TLP, i.WatchOnly
			if i = r.indicator(); r.List != "" {
				i.Until = sqldb.Latest(i.Until, until)
			}
			if !tlp.Shareable() { // the value must not stay at the peers because another source is more open
				i.TLP = label.Strictest(i.TLP, tlp)
			}
			i.WatchOnly = i.WatchOnly && watchOnly
		default:
			i.WatchOnly = i.WatchOnly && !isConfirmedBy(others, at)
			for _, l := range others {
				if i.Until = sqldb.Latest(i.Until, l.Until.Time); !l.TLP.Shareable() {
					i.TLP = label.Strictest(i.TLP, l.TLP)
				}
			}
		}
		isSame := r.Reason == i.Reason && r.List == i.List && r.TLP == i.TLP && r.Until.Equal(sqldb.Stamp(i.Until).Time)
		if !isSame || r.WatchOnly != i.WatchOnly || r.Confirmed != i.Confirmed || !r.isActive(at) {
			changed = append(changed, i)
		}
	}
	return changed, listed, replaced
}

// appendChanged writes the entries for new and changed indicators. The parameter stored has their earlier rows.
func appendChanged(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	stored map[string]indicatorRow, changed []federation.Indicator, at time.Time) error {
	var restricted []federation.Indicator
	wasShared := map[federation.TLP][]string{} // IDs by their new label
	for _, i := range changed {
		r, isStored := stored[indicatorID(own, i.Type, i.Value)]
		if i.TLP.Shareable() || (isStored && !r.TLP.Shareable()) {
			continue
		}
		restricted = append(restricted, i)
		if isStored {
			wasShared[i.TLP] = append(wasShared[i.TLP], r.ID)
		}
	}
	if err := recallValues(ctx, tx, head, own, restricted, at); err != nil {
		return err
	}
	for tlp, ids := range wasShared {
		if err := recordDecision(ctx, tx, ids, tlp, at); err != nil {
			return err
		}
	}
	return appendAfterErasures(ctx, tx, head, own, changed, at)
}

// RemoveFromList records that a list no longer contains the given values, and returns how many indicators it has
// withdrawn. If another list contains such a value, that list maintains the indicator from then on, and its label can
// only become stricter. Only Type and Value of the parameter all are used.
func (s Tables) RemoveFromList(ctx context.Context, own federation.SiteID, list string, all []federation.Indicator,
	at time.Time) (withdrawn int, err error) {
	ids := sqldb.Distinct(idsOf(own, all))
	err = s.db.Write(ctx, "removing values from a list", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			if err := deleteListings(ctx, tx, map[string][]string{list: ids}); err != nil {
				return err
			}
			stored, listings, err := readWithListings(ctx, tx, ids)
			if err != nil {
				return err
			}
			gone, moved, successors := removals(list, ids, stored, listings, at)
			if err := deleteListings(ctx, tx, successors); err != nil {
				return err
			}
			if err := appendChanged(ctx, tx, head, own, stored, moved, at); err != nil {
				return err
			}
			withdrawn = len(gone)
			return appendIndicators(ctx, tx, head, own, federation.EntryIndicatorWithdrawn, gone, at)
		})
	})
	return withdrawn, err
}

// removals returns what removing values from a list changes: the indicators that end, those that another list takes
// over, and the IDs of the latter for each list.
func removals(list string, ids []string, stored map[string]indicatorRow, listings map[string][]listingRow,
	at time.Time) (gone, moved []federation.Indicator, successors map[string][]string) {
	successors = map[string][]string{}
	for _, id := range ids {
		r := stored[id]
		others := slices.DeleteFunc(slices.Clone(listings[id]), func(l listingRow) bool { return l.List == list })
		if !r.isActive(at) || r.List != list {
			continue
		}
		i := r.indicator()
		if len(others) == 0 || !others[0].Until.After(at) {
			gone = append(gone, i)
			continue
		}
		l := others[0]
		i.List, i.Reason, i.TLP, i.Until = l.List, l.Reason, label.Strictest(i.TLP, l.TLP), l.Until.Time
		i.WatchOnly = (i.WatchOnly || l.WatchOnly) && !isConfirmedBy(others, at)
		moved, successors[l.List] = append(moved, i), append(successors[l.List], id)
	}
	return gone, moved, successors
}

// ListedIndicators returns a page of the values of a list whose active indicators a person or another list maintains.
// They have the reason, the label and the end that this list gave them. The parameter after is empty for the first
// page, and otherwise the result next of the previous one. After the last page, next is empty.
func (s Tables) ListedIndicators(ctx context.Context, list, after string, limit int,
	at time.Time) (page []federation.Indicator, next string, err error) {
	var rows []listingRow
	var stored map[string]indicatorRow
	err = s.db.Read(ctx, "reading the values of a list", func(ctx context.Context, tx bun.Tx) error {
		rows = nil
		if err := tx.NewSelect().Model(&rows).Where("list = ?", list).Where("indicator_id > ?", after).
			Order("indicator_id").Limit(int64(limit)).Scan(ctx); err != nil {
			return err
		}
		ids := make([]string, len(rows))
		for n, l := range rows {
			ids[n] = l.IndicatorID
		}
		stored, err = indicatorsByID(ctx, tx, ids)
		return err
	})
	if err != nil || len(rows) == 0 {
		return nil, "", err
	}
	for _, l := range rows {
		if r := stored[l.IndicatorID]; r.isActive(at) && r.List != list && l.Until.After(at) {
			i := r.indicator()
			i.List, i.Reason, i.TLP, i.Until, i.Updated = list, l.Reason, l.TLP, l.Until.Time, l.UpdatedAt.Time
			i.WatchOnly = l.WatchOnly
			page = append(page, i)
		}
	}
	if len(rows) == limit {
		next = rows[limit-1].IndicatorID
	}
	return page, next, nil
}

// readWithListings returns indicators and their listings, by their ID.
func readWithListings(ctx context.Context, tx bun.IDB, ids []string) (
	stored map[string]indicatorRow, listings map[string][]listingRow, err error) {
	if stored, err = indicatorsByID(ctx, tx, ids); err == nil {
		listings, err = readListings(ctx, tx, ids)
	}
	return stored, listings, err
}

// readListings returns the listings of indicators by their ID, the one with the latest end first.
func readListings(ctx context.Context, tx bun.IDB, ids []string) (map[string][]listingRow, error) {
	byID := map[string][]listingRow{}
	for some := range slices.Chunk(sqldb.Distinct(ids), idBatch) {
		var rows []listingRow
		if err := tx.NewSelect().Model(&rows).Where("indicator_id IN ?", bun.Tuple(some)).OrderExpr("until DESC, list").
			Scan(ctx); err != nil {
			return nil, err
		}
		for _, l := range rows {
			byID[l.IndicatorID] = append(byID[l.IndicatorID], l)
		}
	}
	return byID, nil
}

// deleteListings deletes listings. The parameter byList has the IDs of their indicators for each list.
func deleteListings(ctx context.Context, tx bun.Tx, byList map[string][]string) error {
	for list, ids := range byList {
		for some := range slices.Chunk(ids, idBatch) {
			if _, err := tx.NewDelete().Model((*listingRow)(nil)).Where("list = ?", list).
				Where("indicator_id IN ?", bun.Tuple(some)).Exec(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteEndedListings deletes the listings and exclusions that ended before the given time.
func deleteEndedListings(ctx context.Context, tx bun.Tx, before time.Time) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*listingRow)(nil)).Where("until < ?", sqldb.Stamp(before)),
		tx.NewDelete().Model((*exclusionRow)(nil)).Where("until < ?", sqldb.Stamp(before)),
	)
	return err
}
