package copydb

import (
	"context"
	"database/sql"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/sqlitedialect"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const readOnly = "mode=ro&immutable=1"

// file is a file that [Export] has written.
type file struct{ *bun.DB }

func openFile(path string) (file, error) {
	db, err := sql.Open("sqlite", fileURL(path, readOnly))
	if err != nil {
		return file{}, err
	}
	return file{bun.NewDB(db, sqlitedialect.New())}, nil
}

func (f file) migrations(ctx context.Context) (names []string, err error) {
	// The copy of a database without migrations has no tables.
	ok, err := f.NewSelect().Table("sqlite_master").Where("name <> 'sqlite_sequence'").Exists(ctx)
	if ok {
		err = f.NewSelect().Table(sqldb.MigrationsTable).Column("name").Scan(ctx, &names)
	}
	return names, err
}

func (f file) send(ctx context.Context, t table, to *pgx.Conn, copied func(int64)) error {
	rows, err := f.QueryContext(ctx, selectAll(quote(t.name), t.columnNames()))
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // Err returns the error
	_, err = to.CopyFrom(ctx, pgx.Identifier{t.name}, t.columnNames(), pgx.CopyFromFunc(func() ([]any, error) {
		if !rows.Next() {
			return nil, rows.Err()
		}
		values, err := scanValues(rows, len(t.columns))
		for i, c := range t.columns {
			values[i] = c.fromFile(values[i])
		}
		copied(1)
		return values, err
	}))
	return err
}

func (f file) lastID(ctx context.Context, table string) (last int64, err error) {
	err = f.NewRaw("SELECT coalesce(max(seq), 0) FROM sqlite_sequence WHERE name = ?", table).Scan(ctx, &last)
	return last, err
}

// selectAll returns the query for columns of a table. It qualifies them, because SQLite reads the quoted name of a
// missing column as a text.
func selectAll(table string, columns []string) string {
	qualified := make([]string, len(columns))
	for i, name := range columns {
		qualified[i] = "t." + quote(name)
	}
	return "SELECT " + strings.Join(qualified, ", ") + " FROM " + table + " AS t"
}

// loadSQLite fills an empty SQLite database.
func loadSQLite(ctx context.Context, db *sqldb.DB, conn bun.Conn, path string, copied func(int64)) (err error) {
	switch used, err := conn.NewSelect().Table("sqlite_master").Exists(ctx); {
	case err != nil:
		return err
	case used:
		return fault.New(fault.Conflict, "the database has tables: use a new file")
	}
	from, err := openFile(path)
	if err != nil {
		return err
	}
	migrations, err := from.migrations(ctx)
	if err := errors.Join(err, from.Close()); err != nil || len(migrations) == 0 {
		return err
	}
	// A write-ahead log would grow as large as the database. The cache of 64 MB keeps the upper pages of the indexes.
	if _, err := conn.ExecContext(ctx, "PRAGMA journal_mode = DELETE; PRAGMA cache_size = -64000; ATTACH ? AS copy",
		fileURL(path, readOnly)); err != nil {
		return err
	}
	return conn.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
		err := fillTables(ctx, db, tx, migrations, func(name string) error {
			var columns []string
			if err := tx.NewRaw("SELECT name FROM pragma_table_info(?, 'main')", name).Scan(ctx, &columns); err != nil {
				return err
			}
			result, err := tx.ExecContext(ctx, "INSERT INTO ? (?) ?", bun.Ident(name), bun.Safe(quote(columns...)),
				bun.Safe(selectAll("copy."+quote(name), columns)))
			if err != nil {
				return err
			}
			n, err := result.RowsAffected()
			copied(n)
			return err
		})
		if err == nil {
			_, err = tx.ExecContext(ctx,
				"DELETE FROM sqlite_sequence; INSERT INTO sqlite_sequence SELECT name, seq FROM copy.sqlite_sequence")
		}
		return err
	})
}
