package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/pgserver"
	"github.com/auroramesh/auroramesh/shared/access"
)

// Pipe is a transaction with few round trips to the database. [Pipe.Add] only queues statements. [Pipe.Flush] and the
// end of the transaction send all queued statements and read their results. PostgreSQL gets them in one message,
// together with BEGIN before the first statement and COMMIT after the last. SQLite runs in this process and executes
// them one by one.
type Pipe struct {
	db      *DB
	Conn    bun.Conn // PostgreSQL only
	tx      bun.Tx   // SQLite only
	pipes   bool     // set if the database is PostgreSQL
	begun   bool
	waiting []Statement
}

// Statement is one statement of a [Pipe], in a form for each database.
type Statement struct {
	// Query and Args are for PostgreSQL. The query is prepared once per connection, so its text must be constant. If
	// Unprepared is set, it is not prepared, and PostgreSQL plans it for the current size of the tables.
	Query      string
	Args       []any
	Unprepared bool
	// Row reads one row of the result. It is nil if the statement returns no rows.
	Row func(scan func(...any) error) error
	// Alone executes the statement by itself. It is used for SQLite.
	Alone func(context.Context, bun.Tx) error
}

const commit = "COMMIT"

// abortTime is the timeout of a rollback.
const abortTime = 5 * time.Second

// Piped runs f in a read-write transaction through a [Pipe]. The transaction also stores the audit record that ctx
// contains; see [access.ChangeRecord]. The parameter doing describes the operation in errors.
func (db *DB) Piped(ctx context.Context, doing string, f func(context.Context, *Pipe) error) error {
	if !db.Dialect.SupportsPipelining {
		return db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
			p := &Pipe{db: db, tx: tx}
			if err := f(ctx, p); err != nil {
				return err
			}
			_, err := p.Flush(ctx)
			return err
		})
	}
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() {
		return Failed(doing, db.onConn(ctx, f))
	}
	err := db.onConn(ctx, func(ctx context.Context, p *Pipe) error {
		p.LockNewRecords() // the same order as in RaiseAlerts, so that two transactions never wait for each other
		head, isStored := LockAudit(p), false
		p.Add(Statement{
			Query: "SELECT EXISTS (SELECT 1 FROM audit WHERE id >= $1 AND id < $2)",
			Args:  []any{record.Entry().ID, recordIDLimit(record.Entry().ID)},
			Row:   func(scan func(...any) error) error { return scan(&isStored) },
		})
		if err := f(ctx, p); err != nil {
			return err
		}
		if _, err := p.Flush(ctx); err != nil || isStored {
			return err
		}
		return AppendRecords(p, *head, []access.Entry{record.Entry()})
	})
	if err == nil {
		record.SetStored()
	}
	return Failed(doing, err)
}

// ReadPiped calls the function add, which queues queries in a [Pipe]. It then runs them in one read-only transaction.
func (db *DB) ReadPiped(ctx context.Context, doing string, add func(*Pipe)) error {
	if !db.Dialect.SupportsPipelining {
		return db.Read(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
			p := &Pipe{db: db, tx: tx}
			add(p)
			_, err := p.Flush(ctx)
			return err
		})
	}
	return Failed(doing, db.onConn(ctx, func(_ context.Context, p *Pipe) error { add(p); return nil }))
}

// onConn runs f in a transaction of PostgreSQL; see [DB.Piped].
func (db *DB) onConn(ctx context.Context, f func(context.Context, *Pipe) error) (err error) {
	conn, err := db.Writer.Conn(ctx)
	if err != nil {
		return err
	}
	// Close returns the connection to the pool, which drops it if it is broken or has an open transaction.
	defer func() { _ = conn.Close() }()
	p := &Pipe{db: db, Conn: conn, pipes: true}
	if verify := db.Server.Verifier(); verify != nil {
		p.Add(Statement{Query: pgserver.Query, Row: verify})
	}
	if err = f(ctx, p); err == nil && (p.begun || len(p.waiting) > 0) {
		p.Add(Statement{Query: commit})
		_, err = p.Flush(ctx)
	}
	if err != nil && p.begun {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		// if this fails, the pool drops the connection, which ends the transaction too
		_, _ = conn.Conn.ExecContext(ctx, "ROLLBACK")
	}
	return err
}

// Add queues statements.
func (p *Pipe) Add(s ...Statement) { p.waiting = append(p.waiting, s...) }

// AddLookup queues a frequent query that an index answers. PostgreSQL plans it once per connection, because planning
// takes longer than running it. The plan must use the index even if the table is still small at that time.
func (p *Pipe) AddLookup(s Statement) {
	if !p.pipes {
		p.Add(s)
		return
	}
	p.Add(
		Statement{Query: "SET LOCAL enable_seqscan = off"},
		Statement{Query: "SET LOCAL plan_cache_mode = force_generic_plan"},
		s,
		Statement{Query: "SET LOCAL enable_seqscan TO DEFAULT"},
		Statement{Query: "SET LOCAL plan_cache_mode TO DEFAULT"},
	)
}

// LockNewRecords queues the lock with which replicas store records one after the other. This is necessary because each
// replica must see the alerts that the previous one has stored. SQLite needs no such lock. Its number is arbitrary.
func (p *Pipe) LockNewRecords() {
	if p.pipes {
		p.Add(Statement{Query: "SELECT pg_advisory_xact_lock(4707111424)"})
	}
}

// LockPeerMutes queues the lock of the mute rules with an origin. Transactions that store alerts of peers share it.
func (p *Pipe) LockPeerMutes(toChange bool) {
	if p.pipes && toChange {
		p.Add(Statement{Query: "SELECT pg_advisory_xact_lock(4707111440)"})
	} else if p.pipes {
		p.Add(Statement{Query: "SELECT pg_advisory_xact_lock_shared(4707111440)"})
	}
}

// AsyncCommit disables synchronous commit for the transaction, which may then be lost in a crash. SQLite always commits
// synchronously.
func (p *Pipe) AsyncCommit() {
	if p.pipes {
		p.Add(Statement{Query: "SET LOCAL synchronous_commit = off"})
	}
}

// Flush sends the queued statements and reads their results. With the returned tx, the caller can run further queries
// of the same transaction immediately.
func (p *Pipe) Flush(ctx context.Context) (tx bun.IDB, err error) {
	next := p.waiting
	p.waiting = nil
	if p.pipes {
		return p.Conn, p.Conn.Raw(func(driver any) error { return p.send(ctx, driver, next) })
	}
	for _, s := range next {
		if err := s.Alone(ctx, p.tx); err != nil {
			return p.tx, err
		}
	}
	return p.tx, nil
}

// send implements [Pipe.Flush] for PostgreSQL.
func (p *Pipe) send(ctx context.Context, driver any, next []Statement) error {
	conn, ok := driver.(*stdlib.Conn)
	if !ok {
		return fmt.Errorf("a pipe needs a PostgreSQL connection, got %T", driver)
	}
	pg, batch := conn.Conn(), &pgx.Batch{}
	if !p.begun {
		batch.Queue("BEGIN")
		p.begun = true
	}
	for _, s := range next {
		if !s.Unprepared && !pgserver.IsPooled(pg) {
			if _, err := pg.Prepare(ctx, s.Query, s.Query); err != nil { // does nothing if it is prepared
				return err
			}
		}
		queued := batch.Queue(s.Query, s.Args...)
		if s.Query == commit {
			queued.Exec(func(done pgconn.CommandTag) error {
				if done.String() != commit { // the server rolls back if a statement failed
					return errors.New("the transaction was not committed")
				}
				return nil
			})
		}
		if s.Row != nil {
			queued.Query(func(rows pgx.Rows) error {
				for rows.Next() {
					if err := s.Row(rows.Scan); err != nil {
						return err
					}
				}
				return rows.Err()
			})
		}
	}
	return pg.SendBatch(ctx, batch).Close()
}

// AddFixed queues a query whose text never changes. The text includes all values. It is built once per name.
func (p *Pipe) AddFixed(name string, build func(bun.IDB) *bun.SelectQuery, row func(scan func(...any) error) error) {
	kept, _ := p.db.texts.Load(name)
	text, ok := kept.(string)
	if !ok {
		text = build(p.db.Writer).String()
		p.db.texts.Store(name, text)
	}
	p.Add(Statement{Query: text, Row: row, Alone: func(ctx context.Context, tx bun.Tx) error {
		return ReadRows(build(tx).Rows(ctx))(row)
	}})
}

// ReadRows returns a function that calls row for each row of a result.
func ReadRows(rows *sql.Rows, err error) func(row func(scan func(...any) error) error) error {
	return func(row func(scan func(...any) error) error) error {
		if err != nil {
			return err
		}
		defer func() { _ = rows.Close() }() // Err returns the error
		for rows.Next() {
			if err := row(rows.Scan); err != nil {
				return err
			}
		}
		return rows.Err()
	}
}

// InsertStatement returns the statement that inserts rows; see [InsertAll]. There must be at least one row. The
// parameter conflict is the ON CONFLICT clause, or empty. If column is not empty, the function row reads that column of
// each inserted row.
func InsertStatement[R any](p *Pipe, rows []R, conflict, column string,
	row func(scan func(...any) error) error) (s Statement, err error) {
	s = Statement{Row: row, Alone: func(ctx context.Context, tx bun.Tx) error {
		return InsertRows(ctx, tx, rows, conflict, column, row)
	}}
	if p.pipes {
		s.Query, s.Args, err = insertQuery(p.Conn.Dialect(), rows, conflict, column)
	}
	return s, err
}

// AddInsert queues the statement that inserts rows, if there are any rows.
func AddInsert[R any](p *Pipe, rows []R, conflict string) error {
	if len(rows) == 0 {
		return nil
	}
	insert, err := InsertStatement(p, rows, conflict, "", nil)
	p.Add(insert)
	return err
}
