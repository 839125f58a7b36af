// Package store is the database of a site: its sites and links, its alerts, and the outbox of messages to publish.
// The same queries work on PostgreSQL, for a site with several machines, and on SQLite, for a single machine and the
// demo. The differences between the two are in dialect.go and in the migrations.
//
// Callers pass and receive domain values; rows and SQL stay inside the package. The store has no clock: callers pass
// the current time. All times are stored in UTC with microseconds.
//
// A write and the messages about it are committed in one transaction: for example an alert and its copies for the
// peers, or a new status and its event. The function alertrelay then reads the messages with [Store.Outbox], publishes
// them and confirms them with [Store.Published]. A crash therefore loses no message. At worst a message is published
// twice, with the same message ID.
//
// Any number of replicas may use the same database. If several make the same change at the same time, the database
// decides which of them succeeds: only one creates the alert, and only one reports that a link went down.
package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Store is the database of one site. It is safe for concurrent use.
type Store struct {
	Database
	db      *DB
	inForce *policyInForce
}

// DB is an open database with the means to run transactions in it. It is safe for concurrent use.
type DB struct {
	dialect      dialect
	reader       *bun.DB
	writer       *bun.DB // PostgreSQL: the same as reader; SQLite: a single connection
	searchLimits searchLimits
	texts        sync.Map // SQL of the queries of [pipe.addFixed], by name
}

// Database has the operations on the database as a whole. Other programs can use them, unlike the methods of [DB].
type Database struct{ db *DB }

// newDatabase returns the operations on db as a whole.
func newDatabase(db *DB) Database { return Database{db} }

// unwrap returns the [DB] behind d, for tests that need SQL.
func unwrap(d Database) *DB { return d.db }

// assemble returns the store that works in db.
func assemble(db *DB) *Store {
	return &Store{Database: newDatabase(db), db: db, inForce: new(policyInForce)}
}

// Open opens the database with the given DSN: "sqlite:PATH", "sqlite::memory:", "postgres://…" or "postgresql://…".
// It creates a missing SQLite file and its directory. It does not connect to a PostgreSQL server; see [Store.Ready].
func Open(ctx context.Context, dsn string) (*Store, error) {
	return OpenWithin(ctx, dsn, DefaultLimits)
}

// OpenWithin is like [Open], but uses the given limits instead of [DefaultLimits].
func OpenWithin(ctx context.Context, dsn string, limits Limits) (*Store, error) {
	db, err := openDB(ctx, dsn, limits)
	if err != nil {
		return nil, err
	}
	return assemble(db), nil
}

// openDB opens the database with the given DSN. It creates a missing SQLite file and its directory. It does not connect
// to a PostgreSQL server.
func openDB(ctx context.Context, dsn string, limits Limits) (*DB, error) {
	scheme, rest, _ := strings.Cut(dsn, ":")
	switch {
	case scheme == "sqlite":
		return openSQLite(ctx, rest)
	case (scheme == "postgres" || scheme == "postgresql") && strings.HasPrefix(rest, "//"):
		return openPostgres(dsn, limits)
	}
	return nil, badDSN(dsn, "sqlite:PATH, sqlite::memory:, postgres://… or postgresql://…")
}

// CheckExists returns a NotFound error if the DSN names a SQLite file that does not exist. Use it before [Open] if the
// file must not be created. CheckExists does not check PostgreSQL; see [Store.Ready].
func CheckExists(dsn string) error {
	path, isFile := strings.CutPrefix(dsn, "sqlite:")
	if !isFile || path == ":memory:" {
		return nil
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.NotFound, "the database %s does not exist: create it with auroramesh migrate, or set DATABASE_URL to the right path", path)
	}
	return nil
}

// Close closes all connections.
func (d Database) Close() error {
	err := d.db.writer.Close()
	if d.db.reader != d.db.writer {
		if readerErr := d.db.reader.Close(); err == nil {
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
	total := d.db.writer.DB.Stats()
	if d.db.reader == d.db.writer {
		return total
	}
	r := d.db.reader.DB.Stats()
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

// Ready returns nil if the database answers and has all migrations of this program. Otherwise it returns an Unavailable
// error whose message says what to do next.
func (d Database) Ready(ctx context.Context) error {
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
		return fault.New(fault.Unavailable, "the database lacks the migrations %s: run auroramesh migrate", strings.Join(missing, ", "))
	}
	return nil
}

// write runs f in a read-write transaction. The transaction also stores the audit record that ctx contains; see
// [access.ChangeRecord]. The parameter doing describes the operation in errors.
func (db *DB) write(ctx context.Context, doing string, f func(context.Context, bun.Tx) error) error {
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() {
		return failed(doing, db.writer.RunInTx(ctx, nil, f))
	}
	err := db.writer.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
		// The log is locked first, as by [Store.RaiseAlerts], so that two transactions never wait for each other.
		if _, err := appendAudit(ctx, tx, []access.Entry{record.Entry()}); err != nil {
			return err
		}
		return f(ctx, tx)
	})
	if err == nil {
		record.SetStored()
	}
	return failed(doing, err)
}

// read runs f in a read-only transaction with a consistent snapshot of the database.
func (db *DB) read(ctx context.Context, doing string, f func(context.Context, bun.Tx) error) error {
	return failed(doing, db.reader.RunInTx(ctx, &db.dialect.snapshot, f))
}
