package bench

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// createSiteDatabase creates an empty database for a site, in PostgreSQL or, with [Options.SQLite], in a file.
func (b *testbed) createSiteDatabase(ctx context.Context, name string) (dsn string, err error) {
	if !b.SQLite {
		return b.createDatabase(ctx, name)
	}
	dir, err := os.MkdirTemp("", "auroramesh-bench-")
	if err != nil {
		return "", fmt.Errorf("creating a directory: %w", err)
	}
	b.sqliteDirs = append(b.sqliteDirs, dir)
	dsn = "sqlite:" + filepath.Join(dir, name+".db")
	return dsn, migrate(ctx, dsn)
}

// siteDB is the database of a running site. The workloads use it to prepare a round and to check its result.
type siteDB struct {
	*sql.DB
	isSQLite bool
}

// openSiteDB opens a database with the drivers that package store has registered.
func openSiteDB(dsn string) (siteDB, error) {
	driver := "pgx"
	path, isSQLite := strings.CutPrefix(dsn, "sqlite:")
	if isSQLite {
		driver, dsn = "sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(60000)"
	}
	db, err := sql.Open(driver, dsn)
	return siteDB{db, isSQLite}, err
}

// databaseSize returns the bytes of the tables and indexes of a database.
func databaseSize(ctx context.Context, dsn string) (size int64, err error) {
	db, err := openSiteDB(dsn)
	if err != nil {
		return 0, err
	}
	query := "SELECT pg_database_size(current_database())"
	if db.isSQLite {
		query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
	}
	err = db.QueryRow(ctx, query).Scan(&size)
	return size, errors.Join(err, db.Close())
}

// Exec implements [database]. The returned tag is empty.
func (db siteDB) Exec(ctx context.Context, query string, args ...any) (pgconn.CommandTag, error) {
	_, err := db.ExecContext(ctx, query, args...)
	return pgconn.CommandTag{}, err
}

// QueryRow implements [database].
func (db siteDB) QueryRow(ctx context.Context, query string, args ...any) pgx.Row {
	return db.QueryRowContext(ctx, query, args...)
}

// emptyTables deletes all rows of the tables.
func emptyTables(ctx context.Context, db database, tables ...string) error {
	query := "TRUNCATE " + strings.Join(tables, ", ")
	if site, ok := db.(siteDB); ok && site.isSQLite {
		query = "DELETE FROM " + strings.Join(tables, "; DELETE FROM ")
	}
	if _, err := db.Exec(ctx, query); err != nil {
		return fmt.Errorf("emptying %s: %w", strings.Join(tables, ", "), err)
	}
	return nil
}
