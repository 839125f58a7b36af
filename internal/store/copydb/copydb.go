// Package copydb copies the rows of a site from PostgreSQL to a file, and from a file to either database. It touches
// only the tables of the site, and changes settings only for one transaction, so that it works through a pooler.
//
// The file is an SQLite database with the values in the form that a site on SQLite uses, but without indexes and
// constraints. So the database of such a site is a valid file too. docs/adr/0029-one-backup-for-both-databases.md has
// the reasons.
package copydb

import (
	"context"
	"database/sql"
	"net/url"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// copySettings let a transaction of PostgreSQL take long, and read all values exactly.
const copySettings = `SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0;
	SET LOCAL tcp_user_timeout = 0; SET LOCAL bytea_output = hex; SET LOCAL extra_float_digits = 3`

// table describes a table in PostgreSQL.
type table struct {
	name    string
	columns []column
}

type column struct {
	Name     string
	Type     string
	Sequence string // name of the sequence that numbers the rows, or empty
}

func describe(ctx context.Context, tx bun.Tx, name string) (table, error) {
	t := table{name: name}
	err := tx.NewRaw(`SELECT attname AS name, atttypid::regtype::text AS type,
			coalesce(pg_get_serial_sequence(?0, attname), '') AS sequence
		FROM pg_attribute WHERE attrelid = ?0::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
		quote(name)).Scan(ctx, &t.columns)
	return t, err
}

func (t table) columnNames() (names []string) {
	for _, c := range t.columns {
		names = append(names, c.Name)
	}
	return names
}

// sequence returns the name of the sequence of the table, or an empty text.
func (t table) sequence() string {
	if i := slices.IndexFunc(t.columns, func(c column) bool { return c.Sequence != "" }); i >= 0 {
		return t.columns[i].Sequence
	}
	return ""
}

// ownTables returns the tables of the site that exist in PostgreSQL, including those of a newer version.
func ownTables(ctx context.Context, db *sqldb.DB, tx bun.Tx) (names []string, err error) {
	known, err := db.Tables(ctx, tx)
	if err != nil {
		return nil, err
	}
	err = tx.NewRaw(`SELECT relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE nspname = current_schema() AND relkind IN ('r', 'p')
			AND (relname IN ? OR obj_description(c.oid, 'pg_class') = ?) ORDER BY relname`,
		bun.Tuple(known), sqldb.TableComment).Scan(ctx, &names)
	return names, err
}

// quote returns a list of SQL identifiers.
func quote(names ...string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ", ")
}

// fileURL returns the name by which SQLite opens the file with an absolute path.
func fileURL(path, options string) string {
	return "file://" + (&url.URL{Path: path}).EscapedPath() + "?" + options
}

// scanValues returns the values of the current row.
func scanValues(rows *sql.Rows, columns int) ([]any, error) {
	values, targets := make([]any, columns), make([]any, columns)
	for i := range values {
		targets[i] = &values[i]
	}
	return values, rows.Scan(targets...)
}
