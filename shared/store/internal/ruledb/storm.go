package ruledb

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/querydb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// Storms returns the rules that have raised more than limit alerts since a time, the largest first. Only alerts that
// are still new and need work make a storm. It finds the rules among the newest [sqldb.SearchLimits.Counted] alerts.
func (s Tables) Storms(ctx context.Context, since time.Time, limit int) (all []alertrule.Storm, err error) {
	err = s.db.Read(ctx, "looking for storms", func(ctx context.Context, tx bun.Tx) error {
		if err := sqldb.AvoidSorting(ctx, tx); err != nil {
			return err
		}
		isRecent := bun.SafeQuery("a.created_at >= ?", sqldb.Stamp(since))
		// The alerts of a peer that catches up after an outage arrive together, but were not raised together.
		newest := tx.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr(ruleColumns).Column("origin_name").
			ColumnExpr(isPending+" AND COALESCE(a.raised_at, a.created_at) >= ? AS counts", sqldb.Stamp(since)).
			Where("a.status = ? AND ?", federation.New, isRecent)
		var rules []struct {
			ruleKey
			Name string `bun:"name"`
		}
		if err := tx.NewSelect().TableExpr("(?) AS a", alertdb.NewestFirst(newest).Limit(int64(s.db.SearchLimits.Counted))).
			ColumnExpr(ruleColumns+", max(a.origin_name) AS name").Where("counts").GroupExpr(ruleColumns).
			Having("count(*) > ?", limit).Scan(ctx, &rules); err != nil {
			return err
		}
		for _, k := range rules {
			n, err := querydb.ByRule(tx, federation.Severities()...).Where("? AND ?", k.matches(), isRecent).Count(ctx)
			if err != nil {
				return err
			}
			all = append(all, alertrule.Storm{Rule: k.rule(), OriginName: k.Name, Alerts: int(n)})
		}
		return nil
	})
	slices.SortFunc(all, func(a, b alertrule.Storm) int {
		return cmp.Or(b.Alerts-a.Alerts, strings.Compare(a.Title, b.Title))
	})
	return all, err
}
