package querydb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// isOrdered reports whether an index has exactly the matches, in the order of their arrival.
func (p *plan) isOrdered() bool {
	isSingle := func(t query.Term) bool { return !t.Not && len(t.Values) == 1 && len(t.Patterns) == 0 }
	rest := slices.DeleteFunc(slices.Clone(p.Query), func(t query.Term) bool {
		return t.Field == query.Received && isSingle(t)
	})
	if len(rest) != 1 || !isSingle(rest[0]) {
		return len(rest) == 0
	}
	return len(rest.Of(query.Severity, query.TLP, query.Origin, query.Source)) == 1 && !p.hasSources ||
		rest[0].Field == query.Status && strings.HasPrefix(rest[0].Values[0], query.EvenMuted)
}

// inOrder starts a query of all matches from the position on, for an index in the order of the page.
func (p *pager) inOrder() *bun.SelectQuery {
	q := p.tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", p.isAfterPosition())
	if !p.isOrdered() {
		return p.filtered(q, window{})
	}
	for _, f := range p.filters {
		q = q.Where("?", f.holds(window{}))
	}
	return q
}

// tryShortcuts fills an uncounted page from an index in its order, or from the first few alerts in its order. Most
// lists need no more.
func (p *pager) tryShortcuts(ctx context.Context) (isDone bool, err error) {
	switch {
	case !p.Uncounted:
		return false, nil
	case p.isByTime() && p.isOrdered(), p.Sort == federation.LatestChangeFirst && len(p.Query) == 0:
		return true, p.add(ctx, p.inOrder(), false)
	case p.cost == few || p.limits.Rows <= p.Limit:
		return false, nil
	}
	q := p.tx.NewSelect().Model((*alertdb.Row)(nil))
	if p.Sort == federation.HighestSeverityFirst {
		q = q.Where("a.severity = ?", cmp.Or(p.After.Severity, federation.Critical))
	} else if !p.isByTime() {
		return false, nil
	}
	w := window{after: p.After, isAscending: p.isAscending(), isSmall: true}
	if w.last, err = p.endOf(ctx, w, p.limits.Rows); err == nil {
		err = p.add(ctx, p.filtered(p.inPeriod(w.limit(q)), w), false)
	}
	if isDone = p.isFull() || w.last.IsZero() && p.isByTime(); !isDone {
		p.found = nil
	}
	return isDone, err
}

// countMatches counts the matches from the position on, up to a limit.
func (p *pager) countMatches(ctx context.Context, limit int) (total int, err error) {
	if p.isOrdered() {
		return p.countTo(ctx, p.inOrder(), limit)
	}
	for _, part := range p.parts() {
		q := part.alerts(window{}).Where("?", unindexed(p.isAfterPosition()))
		if part.cost == counted {
			q = q.OrderExpr(workdb.InIndexOrder)
		}
		n, err := p.countTo(ctx, q, limit)
		if err != nil {
			return 0, err
		}
		total += n
	}
	return min(total, limit), nil
}

// countedPage returns the page of a request with CountTo.
func (p *pager) countedPage(ctx context.Context) (page federation.QueryPage, err error) {
	whole, plan := *p, *p.plan // the search changes them
	whole.plan, page.Items = &plan, []federation.Alert{}
	var skipped []position
	if p.Skip > 0 {
		err = alertdb.NewestFirst(p.inOrder()).ColumnExpr("id, created_at AS at").Offset(int64(p.Skip-1)).Limit(1).
			Scan(ctx, &skipped)
	}
	if len(skipped) > 0 {
		p.After = skipped[0].cursor()
	}
	seen := 0
	if err == nil && (p.Skip == 0 || len(skipped) > 0) {
		page, err = p.find(ctx)
		seen = p.Skip + len(page.Items)
		if page.Total, page.More = seen, !page.Next.IsZero(); !p.isFull() {
			return page, err
		}
	}
	if err != nil {
		return page, err
	}
	n, err := whole.countMatches(ctx, p.CountTo+1)
	page.Total, page.More = max(min(n, p.CountTo), seen), n > p.CountTo
	return page, err
}

// Changes returns the next matches after f.Changed and before f.Settled, in the order of their last change. The next
// position is always set, so that a client can ask again later. A page examines a limited number of alerts.
func Changes(ctx context.Context, db *sqldb.DB, of Selection,
	f federation.AlertFilter) (federation.List[federation.Alert], error) {
	list := federation.List[federation.Alert]{Limit: f.Limit, Next: f.Changed.String(), Items: []federation.Alert{}}
	err := db.Read(ctx, "listing changed alerts", func(ctx context.Context, tx bun.Tx) error {
		p, err := New(db).plan(ctx, tx, of)
		if err != nil {
			return err
		}
		examined := func() *bun.SelectQuery {
			return tx.NewSelect().Model((*alertdb.Row)(nil)).Where("updated_at < ?", sqldb.Stamp(f.Settled)).
				Where("(updated_at, id) > (?, ?)", sqldb.Stamp(f.Changed.At), f.Changed.ID).
				OrderExpr("updated_at, id").Limit(int64(p.limits.Counted))
		}
		var rows []alertdb.Row
		q := p.filtered(tx.NewSelect().Model(&rows).ModelTableExpr("(?) AS a", examined()), window{})
		if err := q.OrderExpr("updated_at, id").Limit(int64(f.Limit)).Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			list.Items = append(list.Items, r.Alert())
		}
		if list.Total, list.More = len(rows), len(rows) == f.Limit; list.More {
			list.Next = f.Position(list.Items[f.Limit-1]).String()
			return nil
		}
		var last []position
		err = tx.NewSelect().TableExpr("(?) AS a", examined().ColumnExpr("id, updated_at AS at")).
			OrderExpr("at DESC, id DESC").Limit(1).Scan(ctx, &last)
		if len(last) > 0 {
			list.Next = last[0].cursor().String()
		}
		return err
	})
	return list, err
}
