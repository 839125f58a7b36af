package store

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

	"github.com/auroramesh/auroramesh/shared/access"
)

// pipe is a transaction with few round trips to the database. [pipe.add] only queues statements. [pipe.flush] and the
// end of the transaction send all queued statements and read their results. PostgreSQL gets them in one message,
// together with BEGIN before the first statement and COMMIT after the last. SQLite runs in this process and executes
// them one by one.
type pipe struct {
	db      *DB
	conn    bun.Conn // PostgreSQL only
	tx      bun.Tx   // SQLite only
	pipes   bool     // set if the database is PostgreSQL
	begun   bool
	waiting []statement
}

// statement is one statement of a [pipe], in a form for each database.
type statement struct {
	// query and args are for PostgreSQL. The query is prepared once per connection, so its text must be constant. If
	// unprepared is set, it is not prepared, and PostgreSQL plans it for the current size of the tables.
	query      string
	args       []any
	unprepared bool
	// row reads one row of the result. It is nil if the statement returns no rows.
	row func(scan func(...any) error) error
	// alone executes the statement by itself. It is used for SQLite.
	alone func(context.Context, bun.Tx) error
}

const commit = "COMMIT"

// abortTime is the timeout of a rollback.
const abortTime = 5 * time.Second

// piped runs f in a read-write transaction through a [pipe]. The transaction also stores the audit record that ctx
// contains; see [access.ChangeRecord]. The parameter doing describes the operation in errors.
func (db *DB) piped(ctx context.Context, doing string, f func(context.Context, *pipe) error) error {
	if !db.dialect.supportsPipelining {
		return db.write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
			p := &pipe{db: db, tx: tx}
			if err := f(ctx, p); err != nil {
				return err
			}
			_, err := p.flush(ctx)
			return err
		})
	}
	record := access.ChangeRecordOf(ctx)
	if !record.Pending() {
		return failed(doing, db.onConn(ctx, f))
	}
	err := db.onConn(ctx, func(ctx context.Context, p *pipe) error {
		p.lockNewRecords() // the same order as in RaiseAlerts, so that two transactions never wait for each other
		head, isStored := lockAudit(p), false
		p.add(statement{
			query: "SELECT EXISTS (SELECT 1 FROM audit WHERE id = $1)", args: []any{record.Entry().ID},
			row: func(scan func(...any) error) error { return scan(&isStored) },
		})
		if err := f(ctx, p); err != nil {
			return err
		}
		if _, err := p.flush(ctx); err != nil || isStored {
			return err
		}
		return appendRecords(p, *head, []access.Entry{record.Entry()})
	})
	if err == nil {
		record.SetStored()
	}
	return failed(doing, err)
}

// readPiped calls the function add, which queues queries in a [pipe]. It then runs them in one read-only transaction.
func (db *DB) readPiped(ctx context.Context, doing string, add func(*pipe)) error {
	if !db.dialect.supportsPipelining {
		return db.read(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
			p := &pipe{db: db, tx: tx}
			add(p)
			_, err := p.flush(ctx)
			return err
		})
	}
	return failed(doing, db.onConn(ctx, func(_ context.Context, p *pipe) error { add(p); return nil }))
}

// onConn runs f in a transaction of PostgreSQL; see [DB.piped].
func (db *DB) onConn(ctx context.Context, f func(context.Context, *pipe) error) (err error) {
	conn, err := db.writer.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // returns it to the pool, which drops a broken one and one with an open transaction
	p := &pipe{db: db, conn: conn, pipes: true}
	if err = f(ctx, p); err == nil && (p.begun || len(p.waiting) > 0) {
		p.add(statement{query: commit})
		_, err = p.flush(ctx)
	}
	if err != nil && p.begun {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		_, _ = conn.Conn.ExecContext(ctx, "ROLLBACK") // if this fails, the pool drops the connection, which ends the transaction too
	}
	return err
}

// add queues statements.
func (p *pipe) add(s ...statement) { p.waiting = append(p.waiting, s...) }

// lockNewRecords queues the lock with which replicas store records one after the other. This is necessary because each
// replica must see the alerts that the previous one has stored. SQLite needs no such lock. Its number is arbitrary.
func (p *pipe) lockNewRecords() {
	if p.pipes {
		p.add(statement{query: "SELECT pg_advisory_xact_lock(4707111424)"})
	}
}

// asyncCommit disables synchronous commit for the transaction, which may then be lost in a crash. SQLite always commits
// synchronously.
func (p *pipe) asyncCommit() {
	if p.pipes {
		p.add(statement{query: "SET LOCAL synchronous_commit = off"})
	}
}

// flush sends the queued statements and reads their results. With the returned tx, the caller can run further queries
// of the same transaction immediately.
func (p *pipe) flush(ctx context.Context) (tx bun.IDB, err error) {
	next := p.waiting
	p.waiting = nil
	if p.pipes {
		return p.conn, p.conn.Raw(func(driver any) error { return p.send(ctx, driver, next) })
	}
	for _, s := range next {
		if err := s.alone(ctx, p.tx); err != nil {
			return p.tx, err
		}
	}
	return p.tx, nil
}

// send implements [pipe.flush] for PostgreSQL.
func (p *pipe) send(ctx context.Context, driver any, next []statement) error {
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
		if !s.unprepared && !isPooled(pg) {
			if _, err := pg.Prepare(ctx, s.query, s.query); err != nil { // does nothing if it is prepared
				return err
			}
		}
		queued := batch.Queue(s.query, s.args...)
		if s.query == commit {
			queued.Exec(func(done pgconn.CommandTag) error {
				if done.String() != commit { // the server rolls back if a statement failed
					return errors.New("the transaction was not committed")
				}
				return nil
			})
		}
		if s.row != nil {
			queued.Query(func(rows pgx.Rows) error {
				for rows.Next() {
					if err := s.row(rows.Scan); err != nil {
						return err
					}
				}
				return rows.Err()
			})
		}
	}
	return pg.SendBatch(ctx, batch).Close()
}

// addFixed queues a query whose text never changes. The text includes all values. It is built once per name.
func (p *pipe) addFixed(name string, build func(bun.IDB) *bun.SelectQuery, row func(scan func(...any) error) error) {
	kept, _ := p.db.texts.Load(name)
	text, ok := kept.(string)
	if !ok {
		text = build(p.db.writer).String()
		p.db.texts.Store(name, text)
	}
	p.add(statement{query: text, row: row, alone: func(ctx context.Context, tx bun.Tx) error {
		return readRows(build(tx).Rows(ctx))(row)
	}})
}

// readRows returns a function that calls row for each row of a result.
func readRows(rows *sql.Rows, err error) func(row func(scan func(...any) error) error) error {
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

// insertStatement returns the statement that inserts rows; see [insertAll]. There must be at least one row. The
// parameter conflict is the ON CONFLICT clause, or empty. If column is not empty, the function row reads that column of
// each inserted row.
func insertStatement[R any](p *pipe, rows []R, conflict, column string, row func(scan func(...any) error) error) (s statement, err error) {
	s = statement{row: row, alone: func(ctx context.Context, tx bun.Tx) error {
		return insertRows(ctx, tx, rows, conflict, column, row)
	}}
	if p.pipes {
		s.query, s.args, err = insertQuery(p.conn.Dialect(), rows, conflict, column)
	}
	return s, err
}
