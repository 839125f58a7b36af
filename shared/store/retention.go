package store

import (
	"context"
	"time"

	"github.com/uptrace/bun"
)

// closed is the condition that selects closed alerts. It must be identical to the condition of the index alerts_closed,
// so that the databases use that index.
const closed = "status IN ('resolved', 'false_positive') OR retracted_at IS NOT NULL"

// DeleteClosedAlerts deletes up to limit alerts that were closed at this site or retracted by their origin, and that
// have not changed since the given time. It starts with the alerts that have been unchanged for longest. It also
// deletes the stream positions that are stored for these alerts.
//
// It keeps alerts that were raised after comparedFrom, because reconciliation would find them missing and request them
// again. It also keeps alerts with messages in the outbox.
func (s *Store) DeleteClosedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, closed, before, comparedFrom, limit)
}

// DeleteMutedAlerts deletes alerts that a mute rule hides, in the same way as [Store.DeleteClosedAlerts].
func (s *Store) DeleteMutedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (int, error) {
	return s.deleteAlerts(ctx, "muted_by <> ''", before, comparedFrom, limit)
}

func (s *Store) deleteAlerts(ctx context.Context, condition string, before, comparedFrom time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting old alerts", func(ctx context.Context, tx bun.Tx) error {
		var ids []string
		q := tx.NewSelect().Model((*alertRow)(nil)).Column("id").Where("("+condition+")").Where("updated_at < ?", stamp(before)).
			Where("COALESCE(raised_at, created_at) < ?", stamp(comparedFrom)).
			Where("NOT EXISTS (SELECT 1 FROM outbox WHERE outbox.alert_id = a.id)").
			OrderExpr("updated_at, id").Limit(int64(limit))
		if err := forUpdateSkipping(q).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		if err := deletePublished(ctx, tx, ids); err != nil {
			return err
		}
		if err := deleteAboutAlerts(ctx, tx, ids); err != nil {
			return err
		}
		n = len(ids)
		return deleteAlertRows(ctx, tx, ids)
	})
	return n, err
}

// DeleteHistory deletes up to limit status changes of links and sites that are older than the given time.
func (s *Store) DeleteHistory(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting old status changes", func(ctx context.Context, tx bun.Tx) error {
		oldest := forUpdateSkipping(tx.NewSelect().Model((*transitionRow)(nil)).Column("id").Where("at < ?", stamp(before)).Order("at").Limit(int64(limit)))
		res, err := tx.NewDelete().Model((*transitionRow)(nil)).Where("id IN (?)", oldest).Exec(ctx)
		n, err = affected(res, err)
		return err
	})
	return n, err
}

// DeleteRejectedAlerts deletes up to limit stored rejections of peers' alerts that are older than the given time. It
// keeps the rejections of alerts that were raised after comparedFrom; see [Store.DeleteClosedAlerts].
func (s *Store) DeleteRejectedAlerts(ctx context.Context, before, comparedFrom time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting old rejected alerts", func(ctx context.Context, tx bun.Tx) error {
		n, err = deleteSome[rejectedRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("at < ?", stamp(before)).Where("raised_at < ?", stamp(comparedFrom)).Order("at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}

// DeleteForwardRecords deletes the stored stream positions of up to limit alerts that this site forwarded before the
// given time. The stream must not contain a message from before that time.
func (s *Store) DeleteForwardRecords(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.write(ctx, "deleting records of forwarded alerts", func(ctx context.Context, tx bun.Tx) error {
		n, err = deleteSome[publishedRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("passed").Where("published_at < ?", stamp(before)).Order("published_at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}
