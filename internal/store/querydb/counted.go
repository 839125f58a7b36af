package querydb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// cell is the number of matches with one status and one severity. They are one range of the index alerts_counts, so the
// database counts them without sorting.
type cell struct {
	Status   federation.AlertStatus `bun:"status"`
	Severity federation.Severity    `bun:"severity"`
	Alerts   int                    `bun:"alerts"`
}

// searchParts counts the matches of a plan whose cost is counted, and fills the page.
func (p *pager) searchParts(ctx context.Context) error {
	parts := p.parts()
	p.plan = parts[0]
	if err := p.searchCells(ctx); err != nil || len(parts) == 1 {
		return err
	}
	return p.addAll(ctx, parts[1].alerts(window{}).Where("?", unindexed(p.isAfterPosition())))
}

// inCells starts a query of the matches of a counted plan that reads only the index with the cells.
func (p *plan) inCells() *bun.SelectQuery {
	q := workdb.FromIndex(p.tx, p.index)
	for _, f := range p.filters {
		q = q.Where("?", f.holds(window{}))
	}
	return q
}

// searchCells counts the matches in each cell, and adds the first ones to the page.
func (p *pager) searchCells(ctx context.Context) error {
	// A position is not in the index, so a later page would read the row of each match.
	isLimited := p.Uncounted || !p.After.IsZero()
	cells, err := p.countCells(ctx, isLimited)
	if err != nil {
		return err
	}
	// The first cell fills the page, whose last alert then ends the walks through the other cells.
	slices.SortFunc(cells, func(a, b cell) int {
		if p.Sort == federation.HighestSeverityFirst {
			return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), b.Alerts-a.Alerts)
		}
		return b.Alerts - a.Alerts
	})
	for _, c := range cells {
		p.severities[c.Severity] += c.Alerts
		isLarge := c.Alerts > p.limits.Rows
		p.hasUncounted = p.hasUncounted || isLarge && isLimited
		switch {
		case p.Sort == federation.HighestSeverityFirst && p.isFull() && p.found[p.Limit].Severity != c.Severity:
		case isLarge && p.timeColumn() != alertdb.LastRecord:
			err = p.add(ctx, p.walk(c), false)
		default:
			err = p.add(ctx, p.inCell(c), true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// countCells returns the cells that have matches. With isLimited, it counts only until a cell is known to be large.
func (p *pager) countCells(ctx context.Context, isLimited bool) (cells []cell, err error) {
	var counts []any
	for _, status := range federation.AlertStatuses() {
		for _, severity := range federation.Severities() {
			if p.excludes(severity) && len(counts) > 0 {
				continue
			}
			q := p.inCell(cell{Status: status, Severity: severity})
			if isLimited {
				q = p.tx.NewSelect().TableExpr("(?) AS a",
					q.ColumnExpr("1").OrderExpr(workdb.InIndexOrder).Limit(int64(p.limits.Rows+1)))
			}
			counts = append(counts, q.ColumnExpr("? AS status, ? AS severity, count(*) AS alerts", status, severity))
		}
	}
	err = p.tx.NewRaw("?"+strings.Repeat(" UNION ALL ?", len(counts)-1), counts...).Scan(ctx, &cells)
	return slices.DeleteFunc(cells, func(c cell) bool { return c.Alerts == 0 }), err
}

// inCell starts a query of the matches in a cell.
func (p *pager) inCell(c cell) *bun.SelectQuery {
	return p.inCells().Where("a.status = ? AND a.severity = ?", c.Status, c.Severity).
		Where("?", unindexed(p.isAfterPosition()))
}

// walk starts a query of the matches in a cell, for an index in the order of the page.
func (p *pager) walk(c cell) *bun.SelectQuery {
	q := p.filtered(p.tx.NewSelect().Model((*alertdb.Row)(nil)), window{}).Where("?", p.isAfterPosition())
	ofStatus := bun.SafeQuery("a.status = ?", c.Status)
	if p.Sort == federation.LatestChangeFirst {
		ofStatus = unindexed(ofStatus)
	}
	q = q.Where("?", ofStatus).Where("?", unindexed(bun.SafeQuery("a.severity = ?", c.Severity)))
	if !p.isFull() {
		return q
	}
	if p.isAscending() {
		return q.Where("? <= ?", p.timeColumn(), p.found[p.Limit].At)
	}
	return q.Where("? >= ?", p.timeColumn(), p.found[p.Limit].At)
}

// excludes reports whether a term rules out a severity.
func (p *plan) excludes(severity federation.Severity) bool {
	return !p.Query.Of(query.Severity).MatchesEvent("", federation.Alert{Severity: severity})
}
