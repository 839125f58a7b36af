package sqldb

import (
	"context"
	"encoding/hex"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/uptrace/bun"
	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/schema"
)

// InsertAll inserts any number of rows in one statement, in their order. It omits auto-increment columns. If
// skipExisting is set, it skips rows whose key exists. If the parameter returned is not nil, it receives the value of
// the given column for each inserted row.
//
// PostgreSQL gets one array per column, because parsing the values of hundreds of rows would take longer than storing
// them.
func InsertAll[R any](ctx context.Context, tx bun.Tx, rows []R, skipExisting bool, column string,
	returned *[]string) error {
	if len(rows) == 0 {
		return nil
	}
	conflict := ""
	if skipExisting {
		conflict = SkipExisting
	}
	var keep func(scan func(...any) error) error
	if returned != nil {
		keep = AppendTo(returned)
	} else {
		column = ""
	}
	if tx.Dialect().Name() != bundialect.PG {
		return InsertRows(ctx, tx, rows, conflict, column, keep)
	}
	query, arrays, err := insertQuery(tx.Dialect(), rows, conflict, column)
	if err != nil {
		return err
	}
	if keep == nil {
		_, err := tx.Tx.ExecContext(ctx, query, arrays...)
		return err
	}
	return ReadRows(tx.Tx.QueryContext(ctx, query, arrays...))(keep)
}

// SkipExisting is the ON CONFLICT clause that skips rows whose key exists.
const SkipExisting = "ON CONFLICT DO NOTHING"

// AppendTo returns a function that reads one text column of a row and appends its value to the given slice.
func AppendTo(all *[]string) func(scan func(...any) error) error {
	return func(scan func(...any) error) error {
		var value string
		err := scan(&value)
		*all = append(*all, value)
		return err
	}
}

// insertQueries caches the SQL of [insertQuery] by [insertQueryKey]. The SQL is the same for all rows of a table.
var insertQueries sync.Map

type insertQueryKey struct {
	row              reflect.Type
	conflict, column string
}

// insertQuery returns the PostgreSQL statement that inserts rows, and the arrays that are its arguments.
func insertQuery[R any](d schema.Dialect, rows []R, conflict, column string) (query string, arrays []any, err error) {
	table := d.Tables().Get(reflect.TypeFor[R]())
	var names, types []string
	for _, f := range table.Fields {
		if f.AutoIncrement {
			continue
		}
		sql, array, err := columnValues(f, rows)
		if err != nil {
			return "", nil, err
		}
		arrays = append(arrays, array)
		names, types = append(names, string(f.SQLName)), append(types, sql)
	}
	key := insertQueryKey{reflect.TypeFor[R](), conflict, column}
	kept, _ := insertQueries.Load(key)
	if text, ok := kept.(string); ok {
		return text, arrays, nil
	}
	query = fmt.Sprintf("INSERT INTO %s AS %s (%s) SELECT * FROM %s", table.SQLName, table.SQLAlias,
		strings.Join(names, ", "), unnest(types))
	if conflict != "" {
		query += " " + conflict
	}
	if column != "" {
		query += " RETURNING " + column
	}
	insertQueries.Store(key, query)
	return query, arrays, nil
}

// unnest returns a table expression with one column per type. The arguments of the query must be one text array per
// column; PostgreSQL casts its values to the type of the column.
func unnest(types []string) string {
	arrays := make([]string, len(types))
	for i, sql := range types {
		arrays[i] = fmt.Sprintf("$%d::text[]", i+1)
		if sql != "text" {
			arrays[i] += "::" + sql + "[]"
		}
	}
	return "unnest(" + strings.Join(arrays, ", ") + ")"
}

// InsertRows does the same as [InsertAll] in SQLite.
func InsertRows[R any](ctx context.Context, tx bun.Tx, rows []R, conflict, column string,
	row func(scan func(...any) error) error) error {
	fields := tx.Dialect().Tables().Get(reflect.TypeFor[R]()).Fields
	if row == nil && len(rows) >= minPrepared && len(fields) <= maxPreparedColumns {
		return insertEach(ctx, tx, rows, conflict)
	}
	q := tx.NewInsert().Model(&rows)
	for _, f := range fields {
		if f.AutoIncrement {
			q = q.ExcludeColumn(f.Name)
		}
	}
	if conflict != "" {
		q = q.On(strings.TrimPrefix(conflict, "ON "))
	}
	if row == nil {
		_, err := q.Returning("NULL").Exec(ctx)
		return err
	}
	return ReadRows(tx.Tx.QueryContext(ctx, q.Returning(column).String()))(row)
}

// columnValues returns the SQL type of a column, and the value of the column in each row as text or NULL.
func columnValues[R any](f *schema.Field, rows []R) (sql string, array pgtype.FlatArray[pgtype.Text], err error) {
	array = make(pgtype.FlatArray[pgtype.Text], len(rows))
	for i := range rows {
		var null bool
		if sql, array[i].String, null, err = textOf(f.Value(reflect.ValueOf(&rows[i]).Elem())); err != nil {
			return "", nil, fmt.Errorf("column %s: %w", f.Name, err)
		}
		array[i].Valid = !null
	}
	return sql, array, nil
}

// Texter is implemented by types that define their own text format for the database.
type Texter interface {
	// Text returns the column type in PostgreSQL and the value as text.
	Text() (sql, text string, null bool, err error)
}

// textOf returns the column type in PostgreSQL and the value as text.
func textOf(v reflect.Value) (sql, text string, null bool, err error) {
	switch {
	case v.Kind() == reflect.String:
		return "text", v.String(), false, nil
	case v.CanInt():
		return "bigint", strconv.FormatInt(v.Int(), 10), false, nil
	case v.CanFloat():
		return "double precision", strconv.FormatFloat(v.Float(), 'g', -1, 64), false, nil
	case v.Kind() == reflect.Bool:
		return "boolean", strconv.FormatBool(v.Bool()), false, nil
	case v.Kind() == reflect.Pointer && v.IsNil():
		sql, _, _, err = textOf(reflect.Zero(v.Type().Elem()))
		return sql, "", true, err
	case v.Kind() == reflect.Pointer:
		return textOf(v.Elem())
	case v.Type() == reflect.TypeFor[[]byte]():
		return "bytea", `\x` + hex.EncodeToString(v.Bytes()), false, nil
	}
	if v.CanAddr() {
		v = v.Addr() // Interface would allocate a copy
	}
	if t, ok := v.Interface().(Texter); ok {
		return t.Text()
	}
	return "", "", false, fmt.Errorf("cannot write values of type %s to the database", v.Type())
}

// ReplaceAll inserts any number of rows. The parameter conflict says what happens if the key of a row exists.
func ReplaceAll[R any](ctx context.Context, tx bun.Tx, rows []R, conflict string) error {
	if len(rows) == 0 {
		return nil
	}
	if tx.Dialect().Name() != bundialect.PG {
		return InsertRows(ctx, tx, rows, conflict, "", nil)
	}
	query, arrays, err := insertQuery(tx.Dialect(), rows, conflict, "")
	if err == nil {
		_, err = tx.Tx.ExecContext(ctx, query, arrays...)
	}
	return err
}

// ReplaceOn returns an ON CONFLICT clause. If a row with the same key exists, the clause replaces the given columns of
// that row.
func ReplaceOn(key string, columns ...string) string {
	set := make([]string, len(columns))
	for i, c := range columns {
		set[i] = c + " = excluded." + c
	}
	return "ON CONFLICT (" + key + ") DO UPDATE SET " + strings.Join(set, ", ")
}
