package alertdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// IsIndexing reports whether some search marks have no key yet, because version 0.2.0 or older has stored them. Only
// equal values find such marks.
func IsIndexing(ctx context.Context, db bun.IDB) (bool, error) {
	var keys []string
	err := withoutKey(db).Column("key").Limit(1).Scan(ctx, &keys)
	return len(keys) > 0, err
}

// withoutKey selects the search marks without a key, newest first. The order makes the database use the index of keys.
func withoutKey(db bun.IDB) *bun.SelectQuery {
	return db.NewSelect().Model((*MarkRow)(nil)).Where("m.key <= ''").OrderExpr("m.key DESC, m.created_at DESC")
}

// AddMarkKeys computes the keys of up to limit search marks that have none, newest first, and returns their number.
func (s Tables) AddMarkKeys(ctx context.Context, limit int) (int, error) {
	const doing = "indexing the values of stored alerts"
	var rows []MarkRow
	err := withoutKey(s.db.Reader).Column("created_at", "alert_id", "kind", "value").Limit(int64(limit)).Scan(ctx, &rows)
	if err != nil || len(rows) == 0 {
		return 0, sqldb.Failed(doing, err)
	}
	values := make([]any, len(rows))
	for i, r := range rows {
		values[i] = bun.SafeQuery("(CAST(? AS ?), ?, ?, ?, ?)", r.CreatedAt, bun.Safe(s.db.Dialect.TimeType), r.AlertID,
			r.Kind, r.Value, match.Key(r.Value))
	}
	return len(rows), s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.NewRaw(`UPDATE alert_marks AS m SET key = v.column5 FROM (VALUES ?) AS v
			WHERE m.created_at = v.column1 AND m.alert_id = v.column2 AND m.kind = v.column3 AND m.value = v.column4`,
			bun.List(values)).Exec(ctx)
		return err
	})
}
