package ruledb

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Storms returns the rules and the recorded storms that have raised more than limit alerts since a time, the largest
// first. Only alerts that are still new and need work make a storm.
func (s Tables) Storms(ctx context.Context, since time.Time, limit int) (all []alertrule.Storm, err error) {
	err = s.db.Read(ctx, "looking for storms", func(ctx context.Context, tx bun.Tx) error {
		rules, err := s.recentRules(ctx, tx, since, limit)
		if err != nil || len(rules) == 0 {
			return err
		}
		recorded, err := stormdb.All(ctx, tx)
		add := func(storm alertrule.Storm, alerts func() *bun.SelectQuery) {
			if err == nil {
				if storm, err = countStorm(ctx, storm, alerts, since, limit); storm.Alerts > 0 {
					all = append(all, storm)
				}
			}
		}
		for _, r := range recorded {
			r.StoredFrom = sqldb.Stamp(sqldb.Latest(r.StoredFrom.Time, since))
			add(alertrule.Storm{
				Rule: alertrule.Rule{Origin: r.Origin, Sensor: r.Sensor}, Shared: alertrule.Shared{Field: r.Field, Value: r.Value},
			}, func() *bun.SelectQuery { return r.Alerts(tx).Where(isPending) })
		}
		for _, g := range rules {
			if g.Alerts > limit {
				add(alertrule.Storm{Rule: g.rule()}, func() *bun.SelectQuery {
					return recent(tx, since).Where("? AND ? = ''", g.matches(), stormdb.IDOfAlert(recorded))
				})
			}
		}
		return err
	})
	slices.SortFunc(all, func(a, b alertrule.Storm) int {
		return cmp.Or(b.Alerts-a.Alerts, strings.Compare(a.Shared.Value, b.Shared.Value))
	})
	return all, err
}

// countStorm completes a storm from its recent alerts. It has no alerts if they are too few.
func countStorm(ctx context.Context, s alertrule.Storm, alerts func() *bun.SelectQuery, since time.Time,
	limit int) (alertrule.Storm, error) {
	if s.Shared.Field == query.IOC {
		limit /= maxWeight
	}
	// The alerts of a peer that catches up after an outage arrive together, but were not raised together.
	var beyondLimit []struct{ OriginName, Title string }
	if err := alerts().ColumnExpr("COALESCE(a.origin_name, '') AS origin_name, a.title").
		Where("(a.status = ? AND "+stormdb.RaisedAt+" >= ?) IS TRUE", federation.New, sqldb.Stamp(since)).
		Limit(1).Offset(int64(limit)).Scan(ctx, &beyondLimit); err != nil || len(beyondLimit) == 0 {
		return s, err
	}
	if s.Shared.Field == "" {
		s.Title = rulename.Of(beyondLimit[0].Title)
		s.Shared = alertrule.Shared{Field: query.Rule, Value: s.Title}
	}
	var counts []federation.AlertGroup
	err := alerts().ColumnExpr("a.severity, count(*) AS alerts").GroupExpr("a.severity").Scan(ctx, &counts)
	if err != nil || len(counts) == 0 {
		return s, err
	}
	for _, c := range counts {
		s.Alerts += c.Alerts
	}
	largest := slices.MaxFunc(counts, func(a, b federation.AlertGroup) int {
		return cmp.Or(a.Alerts-b.Alerts, b.Severity.Rank()-a.Severity.Rank())
	})
	s.OriginName, s.Severity = beyondLimit[0].OriginName, largest.Severity
	return s, nil
}

// recent starts a query of the pending alerts that have arrived since a time, in the index of the rules.
func recent(tx bun.IDB, since time.Time) *bun.SelectQuery {
	return workdb.ByRule(tx, federation.Severities()...).Where("(a.created_at >= ?) IS TRUE", sqldb.Stamp(since))
}

// recentRules counts the alerts since a time by rule, largest first, unless they are too few for a storm. It reads the
// recent alerts if they are few. Otherwise it reads the index of the rules, so that a large or muted storm cannot hide
// a smaller one.
func (s Tables) recentRules(ctx context.Context, tx bun.Tx, since time.Time, limit int) (rules []group, err error) {
	if err := sqldb.AvoidSorting(ctx, tx); err != nil {
		return nil, err
	}
	window := int64(s.db.SearchLimits.Counted)
	newest := func(columns string) *bun.SelectQuery {
		q := tx.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr(columns).
			Where("a.status = ? AND a.created_at >= ?", federation.New, sqldb.Stamp(since))
		return tx.NewSelect().TableExpr("(?) AS a", alertdb.NewestFirst(q).Limit(window))
	}
	n, err := newest("1").Count(ctx)
	if err != nil || n*maxWeight <= int64(limit) {
		return nil, err
	}
	counted := newest(ruleColumns).GroupExpr(ruleColumns)
	if n == window {
		counted = recent(tx, since).GroupExpr("a.severity, " + ruleColumns)
	}
	err = tx.NewSelect().TableExpr("(?) AS a", counted.ColumnExpr(ruleColumns+", count(*) AS alerts")).
		ColumnExpr(ruleColumns+", CAST(sum(alerts) AS integer) AS alerts").GroupExpr(ruleColumns).Where("a.rule <> 0").
		Scan(ctx, &rules)
	slices.SortFunc(rules, func(a, b group) int { return b.Alerts - a.Alerts })
	return rules, err
}
