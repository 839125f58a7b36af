package copydb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// Export writes the rows of the site from one snapshot to a new file. It calls copied for each row of PostgreSQL.
// The file is temporary, so it is not synced to the disk.
func Export(ctx context.Context, db *sqldb.DB, path string, copied func(rows int64)) (err error) {
	if !db.Dialect.SupportsCopy {
		return sqldb.Failed("copying the database", exportSQLite(ctx, db, path))
	}
	file, err := sql.Open("sqlite", fileURL(path, "_pragma=journal_mode(MEMORY)&_pragma=synchronous(OFF)"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	out, err := file.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = out.Rollback() }() // fails after a commit
	// SQLite creates sqlite_sequence with the first table that needs it.
	if _, err := out.ExecContext(ctx, "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE t"); err != nil {
		return err
	}
	return db.Read(ctx, "copying the database", func(ctx context.Context, tx bun.Tx) error {
		if _, err := tx.ExecContext(ctx, copySettings); err != nil {
			return err
		}
		names, err := ownTables(ctx, db, tx)
		if err != nil {
			return err
		}
		for _, name := range names {
			t, err := describe(ctx, tx, name)
			if err == nil {
				err = t.exportSequence(ctx, tx, out)
			}
			if err == nil {
				err = t.exportRows(ctx, tx, out, copied)
			}
			if err != nil {
				return fmt.Errorf("table %s: %w", name, err)
			}
		}
		return out.Commit()
	})
}

// exportSQLite copies the rows into new pages. A copy of the pages would be quicker, but they can contain fragments of
// erased content.
func exportSQLite(ctx context.Context, db *sqldb.DB, path string) (err error) {
	conn, err := db.Writer.DB.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	if _, err := conn.ExecContext(ctx, "PRAGMA synchronous = OFF"); err != nil { // the copy inherits it
		return err
	}
	_, copyErr := conn.ExecContext(ctx, "VACUUM INTO ?", path)
	_, err = conn.ExecContext(context.WithoutCancel(ctx), "PRAGMA synchronous = FULL") // for the last checkpoint
	return errors.Join(copyErr, err)
}

// exportSequence stores the last ID of the table, so that no ID of a deleted row is used again.
func (t table) exportSequence(ctx context.Context, tx bun.Tx, out *sql.Tx) error {
	if t.sequence() == "" {
		return nil
	}
	var last int64
	// After a restore, the sequence has the next ID until it is used.
	if err := tx.NewRaw("SELECT last_value - (NOT is_called)::int FROM ?", bun.Safe(t.sequence())).
		Scan(ctx, &last); err != nil {
		return err
	}
	_, err := out.ExecContext(ctx, "INSERT INTO sqlite_sequence (name, seq) VALUES (?, ?)", t.name, last)
	return err
}

//nolint:gosec // the names in the statements are quoted
func (t table) exportRows(ctx context.Context, tx bun.Tx, out *sql.Tx, copied func(int64)) error {
	name, columns := quote(t.name), quote(t.columnNames()...)
	if _, err := out.ExecContext(ctx, "CREATE TABLE "+name+" ("+columns+")"); err != nil {
		return err
	}
	insert, err := out.PrepareContext(ctx, "INSERT INTO "+name+" VALUES (?"+strings.Repeat(", ?", len(t.columns)-1)+")")
	if err != nil {
		return err
	}
	defer func() { _ = insert.Close() }() // the commit reports a failed write
	rows, err := tx.Tx.QueryContext(ctx, "SELECT "+columns+" FROM "+name)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // Err returns the error
	ctx = context.WithoutCancel(ctx)    // the query notices the end; the driver would start a goroutine per row for it
	for rows.Next() {
		values, err := scanValues(rows, len(t.columns))
		if err != nil {
			return err
		}
		for i, c := range t.columns {
			values[i] = c.toFile(values[i])
		}
		if _, err := insert.ExecContext(ctx, values...); err != nil {
			return err
		}
		copied(1)
	}
	return rows.Err()
}

// toFile converts a value of PostgreSQL to its form in SQLite.
func (c column) toFile(value any) any {
	switch v := value.(type) {
	case time.Time:
		return v.UnixMicro()
	case []byte:
		if c.Type != "bytea" {
			return string(v)
		}
	}
	return value
}

// fromFile reverses toFile.
func (c column) fromFile(value any) any {
	switch v := value.(type) {
	case int64:
		switch c.Type {
		case "timestamp with time zone":
			return time.UnixMicro(v)
		case "boolean":
			return v != 0
		}
	case []byte:
		if v == nil { // the driver returns an empty value in this way, and pgx would store NULL
			return []byte{}
		}
	}
	return value
}
