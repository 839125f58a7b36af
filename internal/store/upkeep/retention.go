package upkeep

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
)

// DeleteClosedAlerts deletes up to limit alerts that were closed at this site or retracted by their origin, and that
// have not changed since the given time. It starts with the alerts that have been unchanged for longest. It also
// deletes the stream positions that are stored for these alerts.
//
// It keeps alerts that were raised after comparedFrom, because reconciliation would find them missing and request them
// again. It also keeps alerts with messages in the outbox, with a newer entry other than a status, and those of a case.
func (s Tables) DeleteClosedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, "alerts_closed", alertdb.WhereClosed, before, comparedFrom, limit)
}

// DeleteMutedAlerts deletes alerts that a mute rule hides, in the same way as [Tables.DeleteClosedAlerts].
func (s Tables) DeleteMutedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, "alerts_muted_age", "muted_by <> ''", before, comparedFrom, limit)
}

// DeleteAlertsClosedAtOrigin deletes alerts of peers that their origin has closed, that are still new at this site and
// about which no other site has written, in the same way as [Tables.DeleteClosedAlerts].
func (s Tables) DeleteAlertsClosedAtOrigin(ctx context.Context, before, comparedFrom time.Time,
	limit int) (int, error) {
	return s.deleteAlerts(ctx, "alerts_closed_at_origin",
		"status = 'new' AND origin_status IN ('resolved', 'false_positive') AND NOT EXISTS ("+
			"SELECT 1 FROM site_log WHERE about_id = a.origin_alert_id AND site <> a.origin_site AND kind <> 'status')",
		before, comparedFrom, limit)
}

// deleteAlerts deletes expired alerts with the condition of a partial index. It searches them before its transaction,
// because the search also passes all alerts that stay.
func (s Tables) deleteAlerts(ctx context.Context, index bun.Safe, condition string, before, comparedFrom time.Time,
	limit int) (n int, err error) {
	const doing = "deleting old alerts"
	isExpired := bun.SafeQuery("("+condition+`) AND updated_at < ?0 AND COALESCE(raised_at, created_at) < ?1
		AND NOT EXISTS (SELECT 1 FROM outbox WHERE outbox.alert_id = a.id)
		AND NOT EXISTS (SELECT 1 FROM case_alerts WHERE substr(about, length(about) - 35) = a.id || '')
		AND NOT EXISTS (SELECT 1 FROM case_alerts WHERE about = 'alert/' || a.origin_site || '/' || a.origin_alert_id)
		AND NOT EXISTS (SELECT 1 FROM site_log WHERE about_id = COALESCE(a.origin_alert_id, a.id) AND at >= ?0
			AND kind <> 'status')`, sqldb.Stamp(before), sqldb.Stamp(comparedFrom))
	var found []string
	err = workdb.FromIndex(s.db.Reader, index).Column("id").Where("?", isExpired).OrderExpr("updated_at, id").
		Limit(int64(limit)).Scan(ctx, &found)
	if err != nil || len(found) == 0 {
		return 0, sqldb.Failed(doing, err)
	}
	err = s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		var ids []string
		q := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("id IN ?", bun.Tuple(found)).
			Where("(?) IS TRUE", isExpired)
		if err := sqldb.ForUpdateSkipping(q).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		if err := deliverydb.RememberDeleted(ctx, tx, ids); err != nil {
			return err
		}
		if err := deliverydb.RememberOpenCopies(ctx, tx, ids); err != nil {
			return err
		}
		if err := outboxdb.DeletePublished(ctx, tx, ids); err != nil {
			return err
		}
		if err := logdb.DeleteAboutAlerts(ctx, tx, ids); err != nil {
			return err
		}
		if err := deliverydb.DeleteExcluded(ctx, tx, ids); err != nil {
			return err
		}
		if err := functiondb.DeleteAbout(ctx, tx, ids...); err != nil {
			return err
		}
		n = len(ids)
		return alertdb.Delete(ctx, tx, ids)
	})
	return n, err
}

// GrowingTables returns the names of the tables that can grow for longer than 90 days.
func GrowingTables() []string {
	return []string{"alerts", "audit", "cases", "erasures", "files", "indicators", "restrictions", "site_log"}
}

// CountRows returns the number of rows in each of the [GrowingTables].
func (s Tables) CountRows(ctx context.Context) (map[string]int64, error) {
	counts := map[string]int64{}
	for _, table := range GrowingTables() {
		count := "count(*)"
		if table == "audit" { // its numbers have no gaps, and it can be too large to count
			count = "COALESCE((SELECT max(seq) FROM audit) - min(seq) + 1, 0)"
		}
		var n int64
		if err := s.db.Reader.NewSelect().Table(table).ColumnExpr(count).Scan(ctx, &n); err != nil {
			return nil, sqldb.Failed("counting the rows of "+table, err)
		}
		counts[table] = n
	}
	return counts, nil
}
