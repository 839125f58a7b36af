package listdb

import (
	"context"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// work starts a query of the alerts of one severity that need work, up to the limit of counters.
func (s Tables) work(tx bun.IDB, severity federation.Severity, columns ...string) *bun.SelectQuery {
	some := workdb.Work(tx, s.of.Own, severity, int64(s.db.SearchLimits.Counted), columns...)
	return tx.NewSelect().TableExpr("(?) AS c", some)
}

// CountWork counts the alerts that need work, up to [federation.MaxCountedAlerts] of each severity.
func (s Tables) CountWork(ctx context.Context) (all federation.WorkSummary, err error) {
	err = s.db.Read(ctx, "counting open alerts", func(ctx context.Context, tx bun.Tx) error {
		for _, severity := range federation.Severities() {
			c := federation.WorkCounts{Severity: severity}
			var oldest sqldb.Timestamp
			err := s.work(tx, severity, "created_at").ColumnExpr("count(*), min(created_at)").Scan(ctx, &c.Open, &oldest)
			if c.More, c.Oldest = c.Open >= s.db.SearchLimits.Counted, oldest.Pointer(); err == nil && c.Open > 0 {
				err = tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("severity = ?", severity).
					Where("created_at = ?", oldest).Where("(?) IS TRUE", workdb.NeedsWork(s.of.Own)).Limit(1).Scan(ctx, &c.OldestID)
			}
			if err != nil {
				return err
			}
			all.Items = append(all.Items, c)
		}
		const limit = 1000 // most alerts of an old site are settled
		n, err := workdb.CountSettled(ctx, tx, s.of.Own, limit+1)
		all.Settled, all.MoreSettled = min(n, limit), n > limit
		return err
	})
	return all, err
}

// OpenAlerts counts the critical and high alerts that need work by the site that raised them, up to
// [federation.MaxCountedAlerts] of each severity.
func (s Tables) OpenAlerts(ctx context.Context, own federation.SiteID) (federation.OpenAlertsList, error) {
	s = s.ListsOf(querydb.Selection{Own: own})
	list := federation.OpenAlertsList{Items: []federation.OpenAlerts{}}
	sites := map[federation.SiteID]federation.OpenAlerts{}
	err := s.db.Read(ctx, "counting open alerts", func(ctx context.Context, tx bun.Tx) error {
		for _, severity := range []federation.Severity{federation.Critical, federation.High} {
			var rows []struct {
				Site   federation.SiteID `bun:"site"`
				Alerts int               `bun:"alerts"`
				Oldest sqldb.Timestamp   `bun:"oldest"`
			}
			q := s.work(tx, severity, "origin_site")
			if severity == federation.Critical {
				q = s.work(tx, severity, "origin_site", "raised_at", "created_at").
					ColumnExpr("min(COALESCE(raised_at, created_at)) AS oldest")
			}
			if err := q.ColumnExpr("COALESCE(origin_site, ?) AS site, count(*) AS alerts", own).Group("origin_site").
				Scan(ctx, &rows); err != nil {
				return err
			}
			counted := 0
			for _, r := range rows {
				o := sites[r.Site]
				if o.Site = r.Site; severity == federation.Critical {
					o.Critical, o.OldestCritical = r.Alerts, r.Oldest.Pointer()
				} else {
					o.High = r.Alerts
				}
				sites[r.Site], counted = o, counted+r.Alerts
			}
			list.More = list.More || counted >= s.db.SearchLimits.Counted
		}
		return nil
	})
	for _, site := range slices.Sorted(maps.Keys(sites)) {
		list.Items = append(list.Items, sites[site])
	}
	return list, err
}
