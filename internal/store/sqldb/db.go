package sqldb

import (
	"context"
	"database/sql"
	"sync"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/pgserver"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DB is an open database with the means to run transactions in it. It is safe for concurrent use.
type DB struct {
	Dialect       Dialect
	Reader        *bun.DB
	Writer        *bun.DB // PostgreSQL: the same as Reader; SQLite: a single connection
	SearchLimits  SearchLimits
	Server        pgserver.Watch // unused with SQLite
	texts         sync.Map       // SQL of the queries of [Pipe.AddFixed], by name
	readyWhenBusy bool           // see [Limits]
}

// Write runs f in a read-write transaction. The transaction also stores the audit record that ctx contains; see
// [access.ChangeRecord]. The parameter doing describes the operation in errors.
func (db *DB) Write(ctx context.Context, doing string, f func(context.Context, bun.Tx) error) error {
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() {
		return Failed(doing, db.inTx(ctx, db.Writer, nil, f))
	}
	err := db.inTx(ctx, db.Writer, nil, func(ctx context.Context, tx bun.Tx) error {
		// The log is locked first, as by [intake.Tables.RaiseAlerts], so that two transactions never wait for each other.
		if _, err := AppendAudit(ctx, tx, nil); err != nil {
			return err
		}
		if err := f(ctx, tx); err != nil {
			return err
		}
		_, err := AppendAudit(ctx, tx, []access.Entry{record.Entry()}) // with the objects that f has named
		return err
	})
	if err == nil {
		record.SetStored()
	}
	return Failed(doing, err)
}

// Read runs f in a read-only transaction with a consistent snapshot of the database.
func (db *DB) Read(ctx context.Context, doing string, f func(context.Context, bun.Tx) error) error {
	return Failed(doing, db.inTx(ctx, db.Reader, &db.Dialect.snapshot, f))
}

func (db *DB) inTx(ctx context.Context, pool *bun.DB, o *sql.TxOptions, f func(context.Context, bun.Tx) error) error {
	return pool.RunInTx(ctx, o, func(ctx context.Context, tx bun.Tx) error {
		if verify := db.Server.Verifier(); verify != nil {
			if err := verify(tx.QueryRowContext(ctx, pgserver.Query).Scan); err != nil {
				return err
			}
		}
		return f(ctx, tx)
	})
}

// SearchLimits limits how many rows one query examines.
type SearchLimits struct {
	Titles int // number of alerts, if an index contains all columns that the query needs
	Rows   int // number of alerts, if the query must read the row of each alert or another table
	Common int // search marks that are examined to find campaigns
	// Counted limits the total number of a list, and the number of alerts that a list of changes examines.
	Counted int
	Tried   int // number of alerts on which a site tries a policy
	Step    int // number of rows in one transaction of a longer task
}

// DefaultSearchLimits are the limits of each opened database. Only tests use others.
var DefaultSearchLimits = SearchLimits{
	Titles: 30_000, Rows: 2_000, Common: 60_000, Counted: federation.MaxCountedAlerts, Tried: 10_000, Step: 500,
}

// Rebuild writes a SQLite database again. Its temporary copy is in memory: see [writerSettings].
func (db *DB) Rebuild(ctx context.Context) error {
	_, err := db.Writer.ExecContext(ctx, "VACUUM")
	return err
}
