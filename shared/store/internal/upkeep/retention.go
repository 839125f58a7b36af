package upkeep

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/outboxdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// DeleteClosedAlerts deletes up to limit alerts that were closed at this site or retracted by their origin, and that
// have not changed since the given time. It starts with the alerts that have been unchanged for longest. It also
// deletes the stream positions that are stored for these alerts.
//
// It keeps alerts that were raised after comparedFrom, because reconciliation would find them missing and request them
// again. It also keeps alerts with messages in the outbox.
func (s Tables) DeleteClosedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, alertdb.WhereClosed, before, comparedFrom, limit)
}

// DeleteMutedAlerts deletes alerts that a mute rule hides, in the same way as [Tables.DeleteClosedAlerts].
func (s Tables) DeleteMutedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, "muted_by <> ''", before, comparedFrom, limit)
}

func (s Tables) deleteAlerts(ctx context.Context, condition string, before, comparedFrom time.Time,
	limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old alerts", func(ctx context.Context, tx bun.Tx) error {
		var ids []string
		q := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("("+condition+")").
			Where("updated_at < ?", sqldb.Stamp(before)).Where("COALESCE(raised_at, created_at) < ?", sqldb.Stamp(comparedFrom)).
			Where("NOT EXISTS (SELECT 1 FROM outbox WHERE outbox.alert_id = a.id)").
			OrderExpr("updated_at, id").Limit(int64(limit))
		if err := sqldb.ForUpdateSkipping(q).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		if err := outboxdb.DeletePublished(ctx, tx, ids); err != nil {
			return err
		}
		if err := logdb.DeleteAboutAlerts(ctx, tx, ids); err != nil {
			return err
		}
		n = len(ids)
		return alertdb.Delete(ctx, tx, ids)
	})
	return n, err
}
