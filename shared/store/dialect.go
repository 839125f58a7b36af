package store

import (
	"database/sql"

	"github.com/uptrace/bun"
	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/dialect/pgdialect"
	"github.com/uptrace/bun/dialect/sqlitedialect"
	"github.com/uptrace/bun/schema"
)

// dialect describes the differences between the two databases. Other differences are in the migrations and in the
// format of a [timestamp].
type dialect struct {
	name string // name of the folder with the migrations
	bun  func() schema.Dialect
	// snapshot contains the options for a read-only transaction with a consistent snapshot.
	snapshot sql.TxOptions
	// rowLocks is set if a transaction must lock the rows that it reads before it changes them. A write transaction
	// of SQLite locks the whole database.
	rowLocks bool
	// supportsCopy is set if [copyAll] works.
	supportsCopy bool
	// supportsPipelining is set if a [pipe] sends several statements in one message.
	supportsPipelining bool
	// timeType is the column type of a timestamp.
	timeType string
	// now is an expression for the current time of the database, in the format of a timestamp.
	now string
	// rowAddress is the column with the physical address of a row, which is valid until the transaction ends.
	// rowAddressIn is the condition that selects the rows whose addresses a subquery returns. With this condition, the
	// query planner cannot choose a slow plan.
	rowAddress, rowAddressIn string
	// publishedID is the ID of an alert in the collation of the table published_alerts, so that its index can be used.
	publishedID string
	// tableExists is the query that counts the tables with a given name.
	tableExists string
	// lockMigrations is the statement that takes a lock, so that only one program migrates the database at a time. It
	// is empty for SQLite.
	lockMigrations string
}

var postgres = dialect{
	name:               "postgres",
	bun:                func() schema.Dialect { return pgdialect.New() },
	snapshot:           sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true},
	rowLocks:           true,
	supportsCopy:       true,
	supportsPipelining: true,
	timeType:           "timestamptz",
	now:                `now()`,
	rowAddress:         "ctid",
	rowAddressIn:       "ctid = ANY (ARRAY(?))",
	publishedID:        `a.id COLLATE "default"`,
	tableExists:        `SELECT count(*) FROM information_schema.tables WHERE table_schema = current_schema() AND table_name = ?`,
	// The timeouts are off because the migration of a large table may take long. Another program may run it while this
	// one waits for the lock. The number of the lock is arbitrary, but must be the same in every version.
	lockMigrations: `SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = 0; SELECT pg_advisory_xact_lock(4707111423)`,
}

var sqlite = dialect{
	name:         "sqlite",
	bun:          func() schema.Dialect { return sqlitedialect.New() },
	snapshot:     sql.TxOptions{ReadOnly: true},
	timeType:     "INTEGER",
	rowAddress:   "rowid",
	rowAddressIn: "rowid IN (?)",
	publishedID:  "a.id",
	now:          `CAST(unixepoch('subsec') * 1000000 AS INTEGER)`,
	tableExists:  `SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = ?`,
}

// dialectOf returns the dialect of the database in which a query runs.
func dialectOf(q *bun.SelectQuery) *dialect {
	if q.Dialect().Name() == bundialect.PG {
		return &postgres
	}
	return &sqlite
}

// forUpdate makes q lock the selected rows until the transaction ends.
func forUpdate(q *bun.SelectQuery) *bun.SelectQuery {
	if dialectOf(q).rowLocks {
		return q.For("UPDATE")
	}
	return q
}

// forUpdateSkipping is like [forUpdate], but skips rows that another transaction has locked.
func forUpdateSkipping(q *bun.SelectQuery) *bun.SelectQuery {
	if dialectOf(q).rowLocks {
		return q.For("UPDATE SKIP LOCKED")
	}
	return q
}
