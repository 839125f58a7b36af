package sqldb

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/schema"
)

const (
	// minPrepared is the number of rows from which SQLite gets a prepared statement instead of text with the values.
	minPrepared = 8
	// maxPreparedColumns limits that for new rows. The time to bind values grows with the square of their number.
	maxPreparedColumns = 20
)

// execEach prepares a statement of SQLite once, and runs it with the given fields of each row. With OR FAIL, the
// statement need not copy pages to undo itself; an error ends the transaction anyway.
func execEach[R any](ctx context.Context, tx bun.Tx, query string, fields []*schema.Field, rows []R) error {
	statement, err := tx.Tx.PrepareContext(ctx, query)
	if err != nil {
		return err
	}
	defer func() { _ = statement.Close() }() // the commit reports a failed write
	// The driver would start a goroutine per row to watch ctx. The transaction ends with it anyway.
	unwatched := context.WithoutCancel(ctx)
	values := make([]any, len(fields))
	for i := range rows {
		row := reflect.ValueOf(&rows[i]).Elem()
		for n, f := range fields {
			if values[n], err = sqliteValue(f.Value(row)); err != nil {
				return fmt.Errorf("column %s: %w", f.Name, err)
			}
		}
		if _, err := statement.ExecContext(unwatched, values...); err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
}

// sqliteValue returns a field of a row in the form in which SQLite stores it.
func sqliteValue(v reflect.Value) (value any, err error) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		return sqliteValue(v.Elem())
	case v.CanInt():
		return v.Int(), nil
	case v.CanFloat(), v.Kind() == reflect.Bool, v.Type() == reflect.TypeFor[[]byte]():
		return v.Interface(), nil
	}
	if t, ok := v.Addr().Interface().(*Timestamp); ok && !t.IsZero() {
		return t.UnixMicro(), nil
	}
	_, text, isNull, err := textOf(v)
	if !isNull {
		value = text
	}
	return value, err
}

// listColumns joins the names of columns, each followed by a suffix.
func listColumns(fields []*schema.Field, suffix, separator string) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = string(f.SQLName) + suffix
	}
	return strings.Join(names, separator)
}

// insertEach inserts rows into SQLite.
func insertEach[R any](ctx context.Context, tx bun.Tx, rows []R, conflict string) error {
	table := tx.Dialect().Tables().Get(reflect.TypeFor[R]())
	fields := slices.DeleteFunc(slices.Clone(table.Fields), func(f *schema.Field) bool { return f.AutoIncrement })
	query := fmt.Sprintf("INSERT OR FAIL INTO %s AS %s (%s) VALUES (?%s) %s", table.SQLName, table.SQLAlias,
		listColumns(fields, "", ", "), strings.Repeat(", ?", len(fields)-1), conflict)
	return execEach(ctx, tx, query, fields, rows)
}
