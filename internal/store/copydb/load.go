package copydb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// source is a copy of a database that can be loaded into PostgreSQL.
type source interface {
	// migrations returns the names of the migrations that the copied database had.
	migrations(ctx context.Context) ([]string, error)
	// send copies the rows of a table to the server.
	send(ctx context.Context, t table, to *pgx.Conn, copied func(rows int64)) error
	// lastID returns the last value of the sequence of a table, or 0.
	lastID(ctx context.Context, table string) (int64, error)
	Close() error
}

// Load replaces the tables of the site with those in a file, in one transaction. Afterwards the database has the
// migrations that the copied one had. An SQLite database must be empty. PostgreSQL also accepts a file of pg_dump.
func Load(ctx context.Context, db *sqldb.DB, path string, copied func(rows int64)) (err error) {
	conn, err := db.Writer.Conn(ctx)
	if err != nil {
		return sqldb.Failed("loading the rows", err)
	}
	defer func() { _ = conn.Close() }() // fails only if a cancelled transaction has closed it
	if !db.Dialect.SupportsCopy {
		return sqldb.Failed("loading the rows", loadSQLite(ctx, db, conn, path, copied))
	}
	from, err := openSource(ctx, conn, path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	return sqldb.Failed("loading the rows", conn.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
		if _, err := tx.ExecContext(ctx, copySettings); err != nil {
			return err
		}
		migrations, err := from.migrations(ctx)
		if err != nil {
			return err
		}
		if err := dropTables(ctx, db, tx); err != nil {
			return err
		}
		return fillTables(ctx, db, tx, migrations, func(name string) error {
			return loadTable(ctx, conn, tx, from, name, copied)
		})
	}))
}

func openSource(ctx context.Context, conn bun.Conn, path string) (source, error) {
	switch ok, err := isDump(path); {
	case err != nil:
		return nil, err
	case ok:
		return openDump(ctx, conn, path)
	}
	return openFile(path)
}

func dropTables(ctx context.Context, db *sqldb.DB, tx bun.Tx) error {
	names, err := ownTables(ctx, db, tx)
	if err != nil || len(names) == 0 {
		return err
	}
	_, err = tx.ExecContext(ctx, "DROP TABLE ?", bun.Safe(quote(names...)))
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "2BP01" { // dependent_objects_still_exist
		return fault.New(fault.Conflict, "other objects use the tables of the site (%s): drop them, restore, and "+
			"create them again", pg.Detail)
	}
	return err
}

// fillTables applies migrations, and then calls fill with each empty table. A table follows those that it refers to.
func fillTables(ctx context.Context, db *sqldb.DB, tx bun.Tx, migrations []string, fill func(string) error) error {
	if len(migrations) == 0 {
		return nil
	}
	applied, err := db.Apply(ctx, tx, func(name string) bool { return slices.Contains(migrations, name) })
	if err != nil {
		return err
	}
	for _, name := range migrations {
		if !slices.Contains(applied, name) {
			return fault.New(fault.Unsupported, "the copy has the migration %q of a newer version: install it first", name)
		}
	}
	names, err := db.Tables(ctx, tx)
	if err != nil {
		return err
	}
	for _, name := range names {
		_, err := tx.ExecContext(ctx, "DELETE FROM ?", bun.Ident(name)) // some migrations insert a row
		if err == nil {
			err = fill(name)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
	}
	return nil
}

func loadTable(ctx context.Context, conn bun.Conn, tx bun.Tx, from source, name string, copied func(int64)) error {
	t, err := describe(ctx, tx, name)
	if err != nil {
		return err
	}
	if err := conn.Raw(func(driver any) error {
		pg, ok := driver.(*stdlib.Conn)
		if !ok {
			return fmt.Errorf("copying rows needs a PostgreSQL connection, got %T", driver)
		}
		return from.send(ctx, t, pg.Conn(), copied)
	}); err != nil || t.sequence() == "" {
		return err
	}
	last, err := from.lastID(ctx, name)
	if err == nil {
		// A backup of version 0.4.0 has the value 0 if the table had no new row since a restore.
		_, err = tx.ExecContext(ctx, "SELECT setval(?, greatest(?, max(id)) + 1, false) FROM ?", t.sequence(), last,
			bun.Ident(name))
	}
	return err
}
