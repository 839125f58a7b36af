package listdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// listBySeverity returns a page of alerts, highest severity first. It lists the alerts of one severity after the other,
// because an index has them in the order of their time.
func (s Tables) listBySeverity(ctx context.Context,
	f federation.AlertFilter) (federation.List[federation.Alert], error) {
	page := federation.List[federation.Alert]{Items: []federation.Alert{}, Limit: f.Limit}
	for _, severity := range federation.Severities() {
		one, ok := withSeverity(f, severity)
		if !ok || !f.After.IsZero() && severity.Rank() > f.After.Severity.Rank() {
			continue
		}
		if one.After.Severity = ""; severity != f.After.Severity {
			one.After = federation.Cursor{}
		}
		one.Limit = f.Limit + 1 - len(page.Items) // one more shows whether a next page exists
		list := s.listFound
		if len(one.AnyOf) > 0 {
			list = s.listAnyOf
		}
		part, err := list(ctx, one)
		if err != nil {
			return page, err
		}
		page.Items = append(page.Items, part.Items...)
		if len(page.Items) > f.Limit {
			page.Items = page.Items[:f.Limit]
			page.Next = f.Position(page.Items[f.Limit-1]).String()
			break
		}
		if part.Next != "" { // the search has examined too many alerts
			next, err := federation.ParseCursor("next", part.Next)
			if err != nil {
				return page, err
			}
			next.Severity = severity
			page.Next = next.String()
			break
		}
	}
	page.Total, page.More = len(page.Items), page.Next != ""
	return page, nil
}

// withSeverity returns a filter of those alerts that match f and have the given severity. The result ok is false if
// there can be none.
func withSeverity(f federation.AlertFilter, severity federation.Severity) (of federation.AlertFilter, ok bool) {
	if len(f.AnyOf) == 0 {
		ok = f.Severity == "" || f.Severity == severity
		f.Severity = severity
		return f, ok
	}
	var all []federation.AlertFilter
	for _, one := range f.AnyOf {
		if one, ok := withSeverity(one, severity); ok {
			all = append(all, one)
		}
	}
	f.AnyOf = all
	return f, len(all) > 0
}

// listLatestChanges returns a page of alerts, latest change first. With filters, it examines a limited number of
// alerts.
func (s Tables) listLatestChanges(ctx context.Context,
	f federation.AlertFilter) (federation.List[federation.Alert], error) {
	page := federation.List[federation.Alert]{Limit: f.Limit}
	filters, examined := withOpen(filtersOf(f), f.Open), f.Limit+1
	if len(filters) > 0 {
		examined = s.db.SearchLimits.Counted
	}
	err := s.db.Read(ctx, "listing the latest changes", func(ctx context.Context, tx bun.Tx) error {
		candidates := func() *bun.SelectQuery { // created_at stands for the time of the change, as in listChanged
			q := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").ColumnExpr("updated_at AS created_at")
			if !f.After.IsZero() {
				q = q.Where("(updated_at, id) < (?, ?)", sqldb.Stamp(f.After.At), f.After.ID)
			}
			return q.OrderExpr("updated_at DESC, id DESC")
		}
		q := tx.NewSelect().Column("id", "created_at").
			TableExpr("(?) AS c", candidates().Column(filterColumns...).Limit(int64(examined)))
		for _, each := range filters {
			q = each(q)
		}
		var found, last []position
		if err := NewestFirst(q).Limit(int64(f.Limit+1)).Scan(ctx, &found); err != nil {
			return err
		}
		if len(found) > f.Limit {
			found = found[:f.Limit]
			last = found[f.Limit-1:]
		} else if err := candidates().Offset(int64(examined-1)).Limit(1).Scan(ctx, &last); err != nil {
			return err
		}
		if len(last) > 0 {
			page.Next = last[0].cursor().String()
		}
		var err error
		page.Items, err = readFull(ctx, tx, found)
		return err
	})
	page.Total, page.More = len(page.Items), page.Next != ""
	return page, err
}
