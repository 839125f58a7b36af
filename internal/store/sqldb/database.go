package sqldb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Database has the operations on the database as a whole. Other programs can use them, unlike the methods of [DB].
type Database struct{ db *DB }

// NewDatabase returns the operations on db as a whole.
func NewDatabase(db *DB) Database { return Database{db} }

// Unwrap returns the [DB] behind d, for tests that need SQL.
func Unwrap(d Database) *DB { return d.db }

// Close closes all connections.
func (d Database) Close() error {
	err := d.db.Writer.Close()
	if d.db.Reader != d.db.Writer {
		if readerErr := d.db.Reader.Close(); err == nil {
			err = readerErr
		}
	}
	if err != nil {
		return fmt.Errorf("closing the database: %w", err)
	}
	return nil
}

// Stats returns the sum of the statistics of all connection pools.
func (d Database) Stats() sql.DBStats {
	total := d.db.Writer.DB.Stats()
	if d.db.Reader == d.db.Writer {
		return total
	}
	r := d.db.Reader.DB.Stats()
	total.MaxOpenConnections += r.MaxOpenConnections
	total.OpenConnections += r.OpenConnections
	total.InUse += r.InUse
	total.Idle += r.Idle
	total.WaitCount += r.WaitCount
	total.WaitDuration += r.WaitDuration
	total.MaxIdleClosed += r.MaxIdleClosed
	total.MaxIdleTimeClosed += r.MaxIdleTimeClosed
	total.MaxLifetimeClosed += r.MaxLifetimeClosed
	return total
}

// Ready returns nil if the database answers, is not read-only and has all migrations of this program. Otherwise it
// returns an Unavailable error whose message says what to do next.
func (d Database) Ready(ctx context.Context) error {
	if pool := d.Stats(); d.db.readyWhenBusy && pool.InUse >= pool.MaxOpenConnections {
		return nil
	}
	if err := d.Readable(ctx); err != nil || !d.SupportsConcurrentWrites() { // SQLite has no such mode
		return err
	}
	var isReadOnly bool
	err := d.db.Reader.QueryRowContext(ctx, "SELECT current_setting('transaction_read_only')::bool").Scan(&isReadOnly)
	if isReadOnly {
		return fault.New(fault.Unavailable, readOnly)
	}
	return Failed("reading the mode of the database", err)
}

// Readable is like [Database.Ready], but accepts a database that is read-only.
func (d Database) Readable(ctx context.Context) error {
	if d.hasAllMigrations(ctx) {
		return nil
	}
	states, err := d.Migrations(ctx)
	if err != nil {
		return err
	}
	var missing []string
	for _, m := range states {
		if m.AppliedAt == nil {
			missing = append(missing, m.Name)
		}
	}
	if len(missing) > 0 {
		return fault.New(fault.Unavailable, "the database lacks the migrations %s: run auroramesh migrate",
			strings.Join(missing, ", "))
	}
	return nil
}

// SupportsConcurrentWrites reports whether several write transactions can run at the same time.
func (d Database) SupportsConcurrentWrites() bool { return d.db.Dialect.SupportsCopy }

// ServerConnections returns how many connections all clients have to the PostgreSQL server, and how many the server
// accepts from ordinary users. Both are 0 for SQLite.
func (d Database) ServerConnections(ctx context.Context) (open, limit int, err error) {
	if !d.SupportsConcurrentWrites() { // SQLite
		return 0, 0, nil
	}
	// reserved_connections exists from PostgreSQL 16.
	err = d.db.Reader.QueryRowContext(ctx, `SELECT count(*), current_setting('max_connections')::int
		- current_setting('superuser_reserved_connections')::int
		- coalesce(current_setting('reserved_connections', true)::int, 0)
		FROM pg_stat_activity WHERE datname IS NOT NULL AND usename IS NOT NULL`).Scan(&open, &limit)
	return open, limit, Failed("counting the connections to the database", err)
}
