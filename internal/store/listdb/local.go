package listdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// EachLocal calls f for those of the next local alerts that fulfil a condition, newest first. It examines at most limit
// alerts after the position from. The result end is the position of the last one, or zero if there are no older alerts.
// The alerts have only the fields that a rule or a gate compares, and those that a list of alerts shows.
func EachLocal(ctx context.Context, db *sqldb.DB, from federation.Cursor, limit int, condition string,
	f func(federation.Alert)) (end federation.Cursor, err error) {
	return Each(ctx, db, OfOrigin(""), from, limit, condition, f)
}

// OfOrigin selects the alerts of a peer, or the local ones if peer is empty.
func OfOrigin(peer federation.SiteID) sqldb.Condition {
	if peer == "" {
		return bun.SafeQuery("origin_site IS NULL")
	}
	return bun.SafeQuery("source = ?", federation.FederatedSource+string(peer))
}

// Each is [EachLocal] for the alerts that an index selects in the order of time.
func Each(ctx context.Context, db *sqldb.DB, indexed sqldb.Condition, from federation.Cursor, limit int,
	condition string, f func(federation.Alert)) (end federation.Cursor, err error) {
	err = db.Read(ctx, "comparing alerts with rules", func(ctx context.Context, tx bun.Tx) error {
		next := func(q *bun.SelectQuery) *bun.SelectQuery {
			return alertdb.NewestFirst(alertdb.InRange(q, federation.AlertQuery{After: from})).Where("?", indexed)
		}
		var last []alertdb.Row
		if err := next(tx.NewSelect().Model(&last).Column("id", "created_at")).Offset(int64(limit - 1)).Limit(1).
			Scan(ctx); err != nil {
			return err
		}
		var rows []alertdb.Row
		q := next(tx.NewSelect().Model(&rows).
			Column("id", "source", "title", "affected_assets", "iocs", "occurrences", "assets_total", "tracking",
				"created_at", "severity", "status", "retracted_at", "retraction", "tlp", "muted_by", "shared_severity",
				"origin_site", "origin_name", "origin_alert_id", "origin_status", "origin_source")).
			Where(condition)
		if len(last) > 0 {
			end = federation.Cursor{At: last[0].CreatedAt.Time, ID: last[0].ID}
			q = q.Where("(created_at, id) >= (?, ?)", sqldb.Stamp(end.At), end.ID)
		}
		if err := q.Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			f(r.Alert())
		}
		return nil
	})
	return end, err
}
