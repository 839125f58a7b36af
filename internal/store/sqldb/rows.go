package sqldb

import (
	"context"
	"database/sql"

	"github.com/uptrace/bun"
)

// Affected returns the number of rows that a statement changed.
func Affected(res sql.Result, err error) (int, error) {
	if err != nil {
		return 0, err
	}
	n, err := res.RowsAffected()
	return int(n), err
}

// Changed reports whether a statement changed a row.
func Changed(res sql.Result, err error) (bool, error) {
	n, err := Affected(res, err)
	return n > 0, err
}

// EachRow calls f for each row of the result of q. It reads the rows one by one, because the rows of a long span do not
// fit in memory.
func EachRow[R any](ctx context.Context, db *DB, doing string, q *bun.SelectQuery, f func(R)) error {
	rows, err := q.Rows(ctx)
	if err != nil {
		return Failed(doing, err)
	}
	for rows.Next() {
		var r R
		if err := db.Reader.ScanRow(ctx, rows, &r); err != nil {
			_ = rows.Close() // the first error is more useful
			return Failed(doing, err)
		}
		f(r)
	}
	if err := rows.Err(); err != nil {
		_ = rows.Close()
		return Failed(doing, err)
	}
	return Failed(doing, rows.Close())
}

// Insert inserts a row, or a slice of rows, and skips those whose key exists. It reports whether it inserted any.
func Insert[R any](ctx context.Context, tx bun.Tx, row *R) (inserted bool, err error) {
	return Changed(tx.NewInsert().Model(row).On("CONFLICT DO NOTHING").Exec(ctx))
}

// Update writes all columns of an existing row.
func Update[R any](ctx context.Context, tx bun.IDB, row *R) error {
	_, err := tx.NewUpdate().Model(row).WherePK().Exec(ctx)
	return err
}

// DeleteSome deletes those rows of the table of R that choose selects, and returns their number. It skips rows that
// another transaction has locked.
func DeleteSome[R any](ctx context.Context, tx bun.Tx, choose func(*bun.SelectQuery) *bun.SelectQuery) (int, error) {
	q := tx.NewSelect().Model((*R)(nil))
	d := dialectOf(q)
	chosen := ForUpdateSkipping(choose(q.ColumnExpr(d.rowAddress)))
	return Affected(tx.NewDelete().Model((*R)(nil)).Where(d.rowAddressIn, chosen).Exec(ctx))
}

// DeleteInOrder runs the queries until one fails, and returns the number of deleted rows.
func DeleteInOrder(ctx context.Context, queries ...*bun.DeleteQuery) (deleted int, err error) {
	for _, q := range queries {
		n, err := Affected(q.Exec(ctx))
		if err != nil {
			return deleted, err
		}
		deleted += n
	}
	return deleted, nil
}
