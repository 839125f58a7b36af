package sqldb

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

// UpdateAll writes the given columns of existing rows. If no columns are given, it writes all columns.
func UpdateAll[R any](ctx context.Context, tx bun.Tx, rows []R, columns ...string) error {
	if len(rows) == 0 {
		return nil
	}
	if tx.Dialect().Name() != bundialect.PG {
		return UpdateEach(ctx, tx, rows, columns...)
	}
	query, arrays, err := updateQuery(tx.Dialect(), rows, columns...)
	if err != nil {
		return err
	}
	_, err = tx.Tx.ExecContext(ctx, query, arrays...)
	return err
}

// AddUpdate queues the statement that writes the given columns of existing rows, if there are any rows.
func AddUpdate[R any](p *Pipe, rows []R, columns ...string) error {
	if len(rows) == 0 {
		return nil
	}
	s := Statement{Alone: func(ctx context.Context, tx bun.Tx) error { return UpdateEach(ctx, tx, rows, columns...) }}
	var err error
	if p.pipes {
		s.Query, s.Args, err = updateQuery(p.Conn.Dialect(), rows, columns...)
	}
	p.Add(s)
	return err
}

// UpdateEach is like [UpdateAll], but sends one statement per row.
func UpdateEach[R any](ctx context.Context, tx bun.IDB, rows []R, columns ...string) error {
	if tx, ok := tx.(bun.Tx); ok && tx.Dialect().Name() == bundialect.SQLite && len(rows) >= minPrepared {
		table := tx.Dialect().Tables().Get(reflect.TypeFor[R]())
		written := dataFields(table, columns)
		query := fmt.Sprintf("UPDATE OR FAIL %s SET %s WHERE %s", table.SQLName, listColumns(written, " = ?", ", "),
			listColumns(table.PKs, " = ?", " AND "))
		return execEach(ctx, tx, query, slices.Concat(written, table.PKs), rows)
	}
	for i := range rows {
		if _, err := tx.NewUpdate().Model(&rows[i]).Column(columns...).WherePK().Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// updateQuery returns the PostgreSQL statement that updates all rows. It has one array per column; see [InsertAll].
func updateQuery[R any](d schema.Dialect, rows []R, columns ...string) (query string, arrays []any, err error) {
	table := d.Tables().Get(reflect.TypeFor[R]())
	written := dataFields(table, columns)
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

// dataFields returns the fields with the given names, or all but the key if there are none.
func dataFields(table *schema.Table, columns []string) []*schema.Field {
	return slices.DeleteFunc(slices.Clone(table.DataFields), func(f *schema.Field) bool {
		return len(columns) > 0 && !slices.Contains(columns, f.Name)
	})
}
