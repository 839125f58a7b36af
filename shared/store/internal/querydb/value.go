package querydb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/rules/match"
	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// hasValue selects the alerts with a search mark of the field that matches one of the questions or patterns.
func (p *plan) hasValue(ctx context.Context, t query.Term) (condition, cost, error) {
	all, hasIndex := []sqldb.Condition{p.matching(t.Questions)}, true
	for i, like := range p.like("m.value", t.Patterns) {
		switch pattern := t.Patterns[i]; {
		case pattern[0] != "":
			from, until := alertdb.PrefixRange(pattern[0])
			all = append(all, bun.SafeQuery("m.head >= ? AND m.head < ? AND ?", from, until, like))
		case !isSubdomains(t, pattern):
			all, hasIndex = append(all, like), false
		}
	}
	matching := bun.SafeQuery("? AND ?", sqldb.Or(all...), alertdb.IsOfField(t.Field))
	if !hasIndex || p.startsFromWork && len(p.work)*len(t.Questions) <= p.limits.Titles {
		return p.hasCommonMark(matching), scanned, nil
	}
	n, err := p.countMarks(ctx, matching, p.mostOfFew()+1)
	if n > p.mostOfFew() {
		return p.hasCommonMark(matching), scanned, err
	}
	return p.hasMark(matching), few, err
}

// countMarks counts the search marks with a condition that has an index, up to a limit.
func (p *plan) countMarks(ctx context.Context, c sqldb.Condition, limit int) (int, error) {
	all := p.tx.NewSelect().Model((*alertdb.MarkRow)(nil)).ColumnExpr("1").Where("?", c).Limit(sqldb.Unlimited)
	return p.countTo(ctx, p.tx.NewSelect().TableExpr("(?) AS m", all), limit)
}

// isSubdomains reports whether a pattern such as *.bad.example is one of the questions of its term too.
func isSubdomains(t query.Term, pattern query.Pattern) bool {
	return len(pattern) == 2 && slices.ContainsFunc(t.Questions, func(q match.Question) bool {
		return q.Type == federation.Domain && strings.EqualFold(pattern[1], "."+q.Value)
	})
}

func (p *plan) matching(questions []match.Question) sqldb.Condition {
	var all []sqldb.Condition
	for _, q := range questions {
		all = append(all, alertdb.Matching(p.tx, q, p.isIndexing)...)
		p.mayMiss = p.mayMiss || p.isIndexing && q.NeedsKeys()
	}
	return sqldb.Or(all...)
}

func (p *plan) hasMark(mark sqldb.Condition) condition {
	return func(w window) sqldb.Condition {
		return bun.SafeQuery("a.id IN (?)", p.marks(mark).Where("?", w.containsTime("m.created_at")))
	}
}

// hasCommonMark is [plan.hasMark] for a condition that many marks meet. Among few alerts, it reads the marks of each.
func (p *plan) hasCommonMark(mark sqldb.Condition) condition {
	return func(w window) sqldb.Condition {
		if p.cost != few {
			return p.hasMark(mark)(w)
		}
		first := p.tx.NewSelect().Model((*alertdb.MarkRow)(nil)).ColumnExpr("1").
			Where("m.created_at = a.created_at AND m.alert_id = a.id").Where("?", unindexed(mark)).Limit(1)
		return bun.SafeQuery("(?) = 1", first) // with a value instead of EXISTS, PostgreSQL never reads the whole table
	}
}
