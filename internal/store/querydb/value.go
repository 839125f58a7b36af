package querydb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// hasValue selects the alerts with a search mark of the field that matches one of the questions or patterns.
func (p *plan) hasValue(ctx context.Context, t query.Term) (condition, cost, error) {
	indexed := []sqldb.Condition{p.matching(t.Questions)}
	var withoutIndex []query.Pattern
	for i, like := range p.like("m.value", t.Patterns) {
		switch pattern := t.Patterns[i]; {
		case pattern[0] != "":
			from, until := alertdb.PrefixRange(pattern[0])
			indexed = append(indexed, bun.SafeQuery("m.head >= ? AND m.head < ? AND ?", from, until, like))
		case !isSubdomains(t, pattern):
			withoutIndex = append(withoutIndex, pattern)
		}
	}
	ofField := func(some []sqldb.Condition) sqldb.Condition {
		return bun.SafeQuery("? AND ?", sqldb.Or(some...), alertdb.IsOfField(t.Field))
	}
	matching := ofField(indexed)
	if len(withoutIndex) > 0 {
		likes := p.like("m.value", withoutIndex)
		p.words = append(p.words,
			word{filter: len(p.filters), not: t.Not, patterns: withoutIndex, inMark: ofField(likes), matchesMark: matching})
		return p.hasCommonMark(ofField(slices.Concat(indexed, likes))), scanned, nil
	}
	if p.startsFromWork && len(p.work)*len(t.Questions) <= p.limits.Titles {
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

// hasCommonMark is [plan.hasMark] for a condition that many marks meet, or that has no index. Among few alerts, and
// among those of one severity, it reads the marks of each alert instead of all marks in the time of the window.
func (p *plan) hasCommonMark(mark sqldb.Condition) condition {
	return func(w window) sqldb.Condition {
		if p.cost == few || w.isSmall || w.severity != "" {
			return p.hasOwnMark(mark)
		}
		return p.hasMark(mark)(w)
	}
}

// hasOwnMark returns the condition that one of the marks of the alert a meets a condition.
func (p *plan) hasOwnMark(mark sqldb.Condition) sqldb.Condition {
	first := p.tx.NewSelect().Model((*alertdb.MarkRow)(nil)).ColumnExpr("1").
		Where("m.created_at = a.created_at AND m.alert_id = a.id").Where("?", unindexed(mark)).Limit(1)
	return bun.SafeQuery("(?) = 1", first) // with a value instead of EXISTS, PostgreSQL never reads the whole table
}
