package relateddb

import (
	"context"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CaseOfAlerts returns one case for each of the given alerts that is in any, by the ID of the alert.
func CaseOfAlerts(ctx context.Context, db *sqldb.DB, own federation.SiteID,
	ids []string) (map[string]federation.RelatedCase, error) {
	found := map[string]federation.RelatedCase{}
	err := db.Read(ctx, "reading the cases of alerts", func(ctx context.Context, tx bun.Tx) error {
		var alerts []alertdb.Row
		if err := tx.NewSelect().Model(&alerts).Column("id", "origin_site", "origin_alert_id").
			Where("?", sqldb.In("id", ids)).Scan(ctx); err != nil || len(alerts) == 0 {
			return err
		}
		idOf := map[string]string{}
		for _, a := range alerts {
			idOf[AboutOf(own, a)] = a.ID
		}
		var links []casedb.CaseAlertRow
		if err := tx.NewSelect().Model(&links).Where("?", sqldb.In("about", slices.Collect(maps.Keys(idOf)))).
			Scan(ctx); err != nil || len(links) == 0 {
			return err
		}
		alertsOf := map[string][]string{}
		for _, l := range links {
			alertsOf[l.CaseID] = append(alertsOf[l.CaseID], idOf[l.About])
		}
		var cases []casedb.Row
		err := tx.NewSelect().Model(&cases).Where("?", sqldb.In("id", slices.Collect(maps.Keys(alertsOf)))).
			OrderExpr("closed, updated_at DESC, id").Scan(ctx)
		for _, c := range slices.Backward(cases) {
			for _, id := range alertsOf[c.ID] {
				found[id] = federation.RelatedCase{ID: c.ID, Title: c.State.V.Title, Closed: c.Closed}
			}
		}
		return err
	})
	return found, err
}
