package listdb

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// listFound returns a page of the alerts that a search finds, newest or oldest first. The search examines a limited
// number of alerts, so a page may be short and still have a next one.
func (s Tables) listFound(ctx context.Context, f federation.AlertFilter) (federation.List[federation.Alert], error) {
	page := federation.List[federation.Alert]{Limit: f.Limit}
	err := s.db.Read(ctx, "searching alerts", func(ctx context.Context, tx bun.Tx) error {
		q := f.Query()
		found, end, err := findPage(ctx, tx, s.db.SearchLimits, q)
		if err != nil {
			return err
		}
		if !end.IsZero() { // beyond it, only some alerts were found; the next page has all
			found = slices.DeleteFunc(found, func(p position) bool { return compareInPageOrder(q, p.cursor(), end) > 0 })
			page.Next = end.String()
		}
		if len(found) > f.Limit {
			found = found[:f.Limit]
			page.Next = found[f.Limit-1].cursor().String()
		}
		if f.IOC != "" { // the search also finds titles, and values that only begin with it
			if found, err = withMark(ctx, tx, found, f.IOC); err != nil {
				return err
			}
		}
		page.Items, err = readFull(ctx, tx, found)
		return err
	})
	page.Total, page.More = len(page.Items), page.Next != ""
	return page, err
}

// listChanged returns a page of alerts in the order of their last change. The next position is always set, so that a
// client can ask again later. A page examines a limited number of alerts.
func (s Tables) listChanged(ctx context.Context, f federation.AlertFilter) (federation.List[federation.Alert], error) {
	page := federation.List[federation.Alert]{Limit: f.Limit, Next: f.Changed.String()}
	examined := f.Limit
	if len(filtersOf(f)) > 0 {
		examined = s.db.SearchLimits.Counted
	}
	err := s.db.Read(ctx, "listing changed alerts", func(ctx context.Context, tx bun.Tx) error {
		// created_at stands for the time of the change, so that the result has the type of a position.
		candidates := func() *bun.SelectQuery {
			return tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").ColumnExpr("updated_at AS created_at").
				Column(filterColumns...).Where("(updated_at, id) > (?, ?)", sqldb.Stamp(f.Changed.At), f.Changed.ID).
				Where("updated_at < ?", sqldb.Stamp(f.Settled)).OrderExpr("updated_at, id").Limit(int64(examined))
		}
		q := tx.NewSelect().Column("id", "created_at").TableExpr("(?) AS c", candidates())
		for _, each := range withOpen(filtersOf(f), f.Open) {
			q = each(q)
		}
		var found, last []position
		if err := q.OrderExpr("created_at, id").Limit(int64(f.Limit)).Scan(ctx, &found); err != nil {
			return err
		}
		if len(found) == f.Limit {
			last, page.More = found[f.Limit-1:], true
		} else if err := tx.NewSelect().Column("id", "created_at").TableExpr("(?) AS c", candidates()).
			OrderExpr("created_at DESC, id DESC").Limit(1).Scan(ctx, &last); err != nil {
			return err
		}
		if len(last) > 0 {
			page.Next = last[0].cursor().String()
		}
		var err error
		page.Items, err = readFull(ctx, tx, found)
		return err
	})
	page.Total = len(page.Items)
	return page, err
}

// withMark returns those of the given positions whose alert has the value as an IOC, technique or asset.
func withMark(ctx context.Context, tx bun.Tx, found []position, value string) ([]position, error) {
	if term, err := federation.ParseSearchTerm(value); err == nil {
		value = term.Value
	}
	if len(found) == 0 {
		return nil, nil
	}
	var ids []string
	of := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("created_at", "id").Where("id IN ?", bun.Tuple(idsOf(found)))
	err := tx.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("alert_id").Where("(created_at, alert_id) IN (?)", of).
		Where("head = ?", alertdb.IndexedPart(value)).Scan(ctx, &ids)
	return slices.DeleteFunc(found, func(p position) bool { return !slices.Contains(ids, p.ID) }), err
}

func idsOf(found []position) []string {
	ids := make([]string, len(found))
	for i, f := range found {
		ids[i] = f.ID
	}
	return ids
}

// readFull returns the alerts at the given positions, in the same order.
func readFull(ctx context.Context, tx bun.Tx, found []position) ([]federation.Alert, error) {
	if len(found) == 0 {
		return []federation.Alert{}, nil
	}
	ids := idsOf(found)
	var rows []alertdb.Row
	if err := tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Scan(ctx); err != nil {
		return nil, err
	}
	slices.SortFunc(rows, func(a, b alertdb.Row) int { return slices.Index(ids, a.ID) - slices.Index(ids, b.ID) })
	return alertsOf(rows), nil
}
