package listdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// ListAlerts returns a page of the alerts that match f. If [federation.AlertFilter.IsCounted], it also returns the
// number of all matching alerts, and stops counting at [federation.MaxCountedAlerts]. With several filters it examines
// at most that many alerts; see docs/adr/0014-a-search-looks-so-far.md.
func (s Tables) ListAlerts(ctx context.Context, f federation.AlertFilter) (federation.List[federation.Alert], error) {
	f.Page = f.Page.WithDefaults()
	switch {
	case f.Sort == federation.HighestSeverityFirst:
		return s.listBySeverity(ctx, f)
	case len(f.AnyOf) > 0:
		return s.listAnyOf(ctx, f)
	case !f.Changed.IsZero():
		return s.listChanged(ctx, f)
	case f.Sort == federation.LatestChangeFirst:
		return s.listLatestChanges(ctx, f)
	case f.IsSearch() || f.Sort == federation.OldestFirst:
		return s.listFound(ctx, f)
	}
	page := federation.List[federation.Alert]{Skip: f.Skip, Limit: f.Limit}
	var rows []alertdb.Row
	err := s.db.Read(ctx, "listing alerts", func(ctx context.Context, tx bun.Tx) error {
		chosen, end, err := SelectFiltered(ctx, tx, s.db.SearchLimits, f)
		if err != nil {
			return err
		}
		// The subquery selects the IDs from an index alone. Only the rows of the page are read from the table.
		if err := NewestFirst(tx.NewSelect().Model(&rows).Where("id IN (?)", PageOf(chosen(), f))).Scan(ctx); err != nil {
			return err
		}
		n := len(rows)
		if n < f.Limit {
			page.LookedTo = end.String()
		}
		if end.IsZero() && n < f.Limit && (n > 0 || f.Skip == 0) { // the last page shows the total without counting
			page.Total = f.Skip + n
			return nil
		}
		if err := CountUpToLimit(tx, s.db.SearchLimits, chosen()).Scan(ctx, &page.Total); err != nil {
			return err
		}
		page.More = !end.IsZero()
		if page.Total > s.db.SearchLimits.Counted {
			page.More, page.Total = true, s.db.SearchLimits.Counted
			if n > 0 {
				page.Total = max(page.Total, f.Skip+n)
			}
		}
		return nil
	})
	if err != nil {
		return federation.List[federation.Alert]{}, err
	}
	page.Items = alertsOf(rows)
	switch {
	case page.LookedTo != "":
		page.Next = page.LookedTo
	case len(rows) == f.Limit && (page.More || page.Total > f.Skip+len(rows)):
		page.Next = federation.CursorOf(page.Items[len(rows)-1]).String()
	}
	return page, nil
}

func alertsOf(rows []alertdb.Row) []federation.Alert {
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.Alert()
	}
	return alerts
}

// SelectFiltered returns a function that starts a query of the alerts that match f. No index covers several filters in
// the order of the queue. With more than one filter, the query therefore searches only the next limits.Counted alerts
// that match the most selective filter. The result end is the position of the last alert that the query searches, or
// zero if it searches all alerts.
func SelectFiltered(ctx context.Context, tx bun.IDB, limits sqldb.SearchLimits,
	f federation.AlertFilter) (chosen func() *bun.SelectQuery, end federation.Cursor, err error) {
	from := federation.AlertQuery{After: f.After}
	filters := withOpen(filtersOf(f), f.Open)
	among := func() *bun.SelectQuery { return InRange(tx.NewSelect().Model((*alertdb.Row)(nil)), from) }
	if len(filters) > 1 {
		var candidates *bun.SelectQuery
		if candidates, end, err = selectCandidates(ctx, tx, from, filtersOf(f), limits.Counted); err != nil {
			return nil, federation.Cursor{}, err
		}
		among = func() *bun.SelectQuery { return tx.NewSelect().TableExpr("(?) AS c", candidates) }
	}
	return func() *bun.SelectQuery {
		q := among()
		for _, each := range filters {
			q = each(q)
		}
		return q
	}, end, nil
}

// filtersOf returns those conditions of a filter that have an index.
func filtersOf(f federation.AlertFilter) []condition {
	var all []condition
	for _, c := range []struct{ column, value string }{
		{"severity", string(f.Severity)}, {"status", string(f.Status)}, {"tlp", string(f.TLP)}, {"source", f.Source},
	} {
		if c.value != "" {
			all = append(all, func(q *bun.SelectQuery) *bun.SelectQuery {
				return q.Where("? = ?", bun.Ident(c.column), c.value)
			})
		}
	}
	return all
}

// NewestFirst sorts alerts in the order of the queue.
func NewestFirst(q *bun.SelectQuery) *bun.SelectQuery {
	return q.OrderExpr("created_at DESC, id DESC")
}

// PageOf returns a query of the IDs of the selected alerts that are on the requested page.
func PageOf(chosen *bun.SelectQuery, f federation.AlertFilter) *bun.SelectQuery {
	return NewestFirst(chosen).Column("id").Limit(int64(f.Limit)).Offset(int64(f.Skip))
}

// CountUpToLimit returns a query that counts the selected alerts, up to limits.Counted+1.
func CountUpToLimit(tx bun.IDB, limits sqldb.SearchLimits, chosen *bun.SelectQuery) *bun.SelectQuery {
	return tx.NewSelect().ColumnExpr("count(*)").
		TableExpr("(?) AS c", chosen.ColumnExpr("1").Limit(int64(limits.Counted+1)))
}
