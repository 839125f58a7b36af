package store

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/uptrace/bun"
	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/schema"
)

// updateAll writes the given columns of existing rows. If no columns are given, it writes all columns.
func updateAll[R any](ctx context.Context, tx bun.Tx, rows []R, columns ...string) error {
	if len(rows) == 0 {
		return nil
	}
	if tx.Dialect().Name() != bundialect.PG {
		return updateEach(ctx, tx, rows, columns...)
	}
	query, arrays, err := updateQuery(tx.Dialect(), rows, columns...)
	if err != nil {
		return err
	}
	_, err = tx.Tx.ExecContext(ctx, query, arrays...)
	return err
}

// addUpdate queues the statement that writes the given columns of existing rows, if there are any rows.
func addUpdate[R any](p *pipe, rows []R, columns ...string) error {
	if len(rows) == 0 {
		return nil
	}
	s := statement{alone: func(ctx context.Context, tx bun.Tx) error { return updateEach(ctx, tx, rows, columns...) }}
	var err error
	if p.pipes {
		s.query, s.args, err = updateQuery(p.conn.Dialect(), rows, columns...)
	}
	p.add(s)
	return err
}

func updateEach[R any](ctx context.Context, tx bun.IDB, rows []R, columns ...string) error {
	for i := range rows {
		if _, err := tx.NewUpdate().Model(&rows[i]).Column(columns...).WherePK().Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// updateQuery returns the PostgreSQL statement that updates all rows. It has one array per column; see [insertAll].
func updateQuery[R any](d schema.Dialect, rows []R, columns ...string) (query string, arrays []any, err error) {
	table := d.Tables().Get(reflect.TypeFor[R]())
	written := slices.Clone(table.DataFields)
	if len(columns) > 0 {
		written = slices.DeleteFunc(written, func(f *schema.Field) bool { return !slices.Contains(columns, f.Name) })
	}
	var names, types []string
	for _, f := range slices.Concat(table.PKs, written) {
		sql, array, err := columnValues(f, rows)
		if err != nil {
			return "", nil, err
		}
		names, types, arrays = append(names, string(f.SQLName)), append(types, sql), append(arrays, array)
	}
	equal := func(of string, fields []*schema.Field) (all []string) {
		for _, f := range fields {
			all = append(all, fmt.Sprintf("%s%s = now.%s", of, f.SQLName, f.SQLName))
		}
		return all
	}
	return fmt.Sprintf("UPDATE %s AS was SET %s FROM %s AS now (%s) WHERE %s", table.SQLName,
		strings.Join(equal("", written), ", "), unnest(types), strings.Join(names, ", "),
		strings.Join(equal("was.", table.PKs), " AND ")), arrays, nil
}

// deleteSome deletes those rows of the table of R that choose selects, and returns their number. It skips rows that
// another transaction has locked.
func deleteSome[R any](ctx context.Context, tx bun.Tx, choose func(*bun.SelectQuery) *bun.SelectQuery) (int, error) {
	q := tx.NewSelect().Model((*R)(nil))
	d := dialectOf(q)
	chosen := forUpdateSkipping(choose(q.ColumnExpr(d.rowAddress)))
	return affected(tx.NewDelete().Model((*R)(nil)).Where(d.rowAddressIn, chosen).Exec(ctx))
}

// deleteInOrder runs the queries until one fails, and returns the number of deleted rows.
func deleteInOrder(ctx context.Context, queries ...*bun.DeleteQuery) (deleted int, err error) {
	for _, q := range queries {
		n, err := affected(q.Exec(ctx))
		if err != nil {
			return deleted, err
		}
		deleted += n
	}
	return deleted, nil
}
