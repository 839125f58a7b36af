package sqldb

import (
	"database/sql"

	"github.com/uptrace/bun"
	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/dialect/pgdialect"
	"github.com/uptrace/bun/dialect/sqlitedialect"
	"github.com/uptrace/bun/schema"
)

// Dialect describes the differences between the two databases. Other differences are in the migrations and in the
// format of a [Timestamp].
type Dialect struct {
	Name string // name of the folder with the migrations
	bun  func() schema.Dialect
	// snapshot contains the options for a read-only transaction with a consistent snapshot.
	snapshot sql.TxOptions
	// rowLocks is set if a transaction must lock the rows that it reads before it changes them. A write transaction
	// of SQLite locks the whole database.
	rowLocks bool
	// SupportsCopy is set if package pgcopy works.
	SupportsCopy bool
	// SupportsPipelining is set if a [Pipe] sends several statements in one message.
	SupportsPipelining bool
	// TimeType is the column type of a timestamp.
	TimeType string
	// Now is an expression for the current time of the database, in the format of a timestamp.
	Now string
	// rowAddress is the column with the physical address of a row, which is valid until the transaction ends.
	// rowAddressIn is the condition that selects the rows whose addresses a subquery returns. With this condition, the
	// query planner cannot choose a slow plan.
	rowAddress, rowAddressIn string
	// PublishedID is the ID of an alert in the collation of the table published_alerts, so that its index can be used.
	PublishedID string
	// tableExists is the query that counts the tables with a given name.
	tableExists string
	// lockMigrations is the statement that takes a lock, so that only one program migrates the database at a time. It
	// is empty for SQLite.
	lockMigrations string
}

var postgres = Dialect{
	Name:               "postgres",
	bun:                func() schema.Dialect { return pgdialect.New() },
	snapshot:           sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true},
	rowLocks:           true,
	SupportsCopy:       true,
	SupportsPipelining: true,
	TimeType:           "timestamptz",
	Now:                `now()`,
	rowAddress:         "ctid",
	rowAddressIn:       "ctid = ANY (ARRAY(?))",
	PublishedID:        `a.id COLLATE "default"`,
	tableExists:        `SELECT count(*) FROM information_schema.tables WHERE table_schema = current_schema() AND table_name = ?`,
	// The timeouts are off because the migration of a large table may take long. Another program may run it while this
	// one waits for the lock. The number of the lock is arbitrary, but must be the same in every version.
	lockMigrations: `SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0;
		SET LOCAL idle_in_transaction_session_timeout = '60s'; SELECT pg_advisory_xact_lock(4707111423)`,
}

var sqlite = Dialect{
	Name:         "sqlite",
	bun:          func() schema.Dialect { return sqlitedialect.New() },
	snapshot:     sql.TxOptions{ReadOnly: true},
	TimeType:     "INTEGER",
	rowAddress:   "rowid",
	rowAddressIn: "rowid IN (?)",
	PublishedID:  "a.id",
	Now:          `CAST(unixepoch('subsec') * 1000000 AS INTEGER)`,
	tableExists:  `SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = ?`,
}

// dialectOf returns the dialect of the database in which a query runs.
func dialectOf(q *bun.SelectQuery) *Dialect {
	if q.Dialect().Name() == bundialect.PG {
		return &postgres
	}
	return &sqlite
}

// ForUpdate makes q lock the selected rows until the transaction ends.
func ForUpdate(q *bun.SelectQuery) *bun.SelectQuery {
	if dialectOf(q).rowLocks {
		return q.For("UPDATE")
	}
	return q
}

// ForUpdateSkipping is like [ForUpdate], but skips rows that another transaction has locked.
func ForUpdateSkipping(q *bun.SelectQuery) *bun.SelectQuery {
	if dialectOf(q).rowLocks {
		return q.For("UPDATE SKIP LOCKED")
	}
	return q
}
