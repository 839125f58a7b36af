package listdb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// OpenAlerts counts the open critical and high alerts by the site that raised them. For alerts of peers, the status at
// the origin decides whether they are open. Of each severity it counts only the newest
// [federation.MaxCountedAlerts] alerts.
func (s Tables) OpenAlerts(ctx context.Context, own federation.SiteID) (federation.OpenAlertsList, error) {
	list := federation.OpenAlertsList{Items: []federation.OpenAlerts{}}
	err := s.db.Read(ctx, "counting open alerts", func(ctx context.Context, tx bun.Tx) error {
		sites := map[federation.SiteID]federation.OpenAlerts{}
		for _, severity := range []federation.Severity{federation.Critical, federation.High} {
			var rows []struct {
				Site   federation.SiteID `bun:"site"`
				Alerts int               `bun:"alerts"`
				Oldest sqldb.Timestamp   `bun:"oldest"`
				Read   int               `bun:"looked"`
			}
			newest := NewestFirst(tx.NewSelect().Model((*alertdb.Row)(nil)).
				Column("origin_site", "origin_status", "status", "retracted_at", "raised_at", "created_at", "muted_by").
				Where("severity = ?", severity)).Limit(int64(s.db.SearchLimits.Counted))
			const isOpen = "muted_by = '' AND retracted_at IS NULL AND COALESCE(origin_status, status) NOT IN ('resolved', 'false_positive')"
			err := tx.NewSelect().TableExpr("(?) AS c", newest).ColumnExpr("COALESCE(origin_site, ?) AS site", own).
				ColumnExpr("sum(CASE WHEN "+isOpen+" THEN 1 ELSE 0 END) AS alerts").
				ColumnExpr("min(CASE WHEN "+isOpen+" THEN COALESCE(raised_at, created_at) END) AS oldest").
				ColumnExpr("count(*) AS looked").GroupExpr("1").Scan(ctx, &rows)
			if err != nil {
				return err
			}
			read := 0
			for _, r := range rows {
				read += r.Read
				if r.Alerts == 0 {
					continue
				}
				o := sites[r.Site]
				o.Site = r.Site
				if severity == federation.Critical {
					o.Critical, o.OldestCritical = r.Alerts, r.Oldest.Pointer()
				} else {
					o.High = r.Alerts
				}
				sites[r.Site] = o
			}
			list.More = list.More || read >= s.db.SearchLimits.Counted
		}
		for _, o := range sites {
			list.Items = append(list.Items, o)
		}
		slices.SortFunc(list.Items, func(a, b federation.OpenAlerts) int {
			return strings.Compare(string(a.Site), string(b.Site))
		})
		return nil
	})
	return list, err
}
