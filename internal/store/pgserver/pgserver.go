// Package pgserver opens the connections to PostgreSQL, and notices when they lead to another server. After a failover,
// this server can lack data that the previous one had committed.
package pgserver

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"golang.org/x/sync/singleflight"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// lateSettings are the settings that PgBouncer does not accept in the first message of a connection.
var lateSettings = []string{
	"statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "bytea_output",
	"tcp_keepalives_idle", "tcp_keepalives_interval", "tcp_keepalives_count", "tcp_user_timeout",
}

// The keys in the custom data of a connection.
const (
	pooledKey = "pooled" // set if the connection goes through a pooler such as PgBouncer
	serverKey = "server" // the result of Query
)

// Query returns a text that changes when a server starts, and when its database is created again.
const Query = "SELECT extract(epoch FROM pg_postmaster_start_time()) || '/' || " +
	"(SELECT oid FROM pg_database WHERE datname = current_database())"

// Watch keeps the connections of a pool from using a new server before a check of this server has succeeded.
type Watch struct {
	hasPooler atomic.Bool
	checks    singleflight.Group

	mu       sync.Mutex
	accepted string // the result of Query
	check    func() error
}

// Open returns a pool whose connections w watches. It changes config.
func (w *Watch) Open(config *pgx.ConnConfig) *sql.DB {
	var setUp strings.Builder
	for _, name := range lateSettings {
		if value, set := config.RuntimeParams[name]; set {
			fmt.Fprintf(&setUp, "SET %s = '%s'; ", name, strings.ReplaceAll(value, "'", "''"))
			delete(config.RuntimeParams, name)
		}
	}
	opened := func(ctx context.Context, conn *pgx.Conn) error {
		if err := w.admit(ctx, conn, setUp.String()); err != nil {
			return errors.Join(err, conn.Close(ctx))
		}
		return nil
	}
	return stdlib.OpenDB(*config, stdlib.OptionAfterConnect(opened), stdlib.OptionResetSession(w.reuse))
}

// OnChange sets the check for each further server. The check must not use the watched pool.
func (w *Watch) OnChange(check func() error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.check = check
}

func (w *Watch) current() (accepted string, check func() error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.accepted, w.check
}

// admit runs the statements in setUp, and waits until the server of the connection is accepted.
func (w *Watch) admit(ctx context.Context, conn *pgx.Conn, setUp string) error {
	pg := conn.PgConn()
	results, err := pg.Exec(ctx, setUp+Query+", pg_backend_pid()").ReadAll()
	if err != nil {
		return err
	}
	row := results[len(results)-1].Rows[0]
	server := string(row[0])
	pg.CustomData()[serverKey] = server
	if string(row[1]) != strconv.FormatUint(uint64(pg.PID()), 10) { // a pooler invents the ID that it sends to its clients
		pg.CustomData()[pooledKey] = true
		w.hasPooler.Store(true)
	}
	select {
	case result := <-w.checks.DoChan(server, func() (any, error) { return nil, w.accept(server) }):
		return result.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *Watch) accept(server string) error {
	if accepted, check := w.current(); check != nil && server != accepted {
		if err := check(); err != nil {
			return fmt.Errorf("%w: %w", changed(), err)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepted = server
	return nil
}

// reuse runs each time that the pool hands out a connection. Only a pooler can change the server of an open one.
func (w *Watch) reuse(ctx context.Context, conn *pgx.Conn) error {
	switch accepted, check := w.current(); {
	case check == nil:
	case IsPooled(conn):
		if err := w.admit(ctx, conn, ""); err != nil {
			return errors.Join(driver.ErrBadConn, err)
		}
	case conn.PgConn().CustomData()[serverKey] != accepted:
		return driver.ErrBadConn
	}
	return nil
}

// Verifier returns a function that reads the result of [Query] at the start of a transaction, and fails unless the
// server is the accepted one. It returns nil if that is unnecessary, because there is no pooler.
func (w *Watch) Verifier() func(scan func(...any) error) error {
	if !w.hasPooler.Load() {
		return nil
	}
	accepted, check := w.current()
	if check == nil {
		return nil
	}
	return func(scan func(...any) error) error {
		var server string
		if err := scan(&server); err != nil || server == accepted {
			return err
		}
		return changed()
	}
}

func changed() error {
	return fault.New(fault.Unavailable, "the database server has changed, and the site is checking its data")
}

// IsPooled reports whether a connection uses a pooler. Consecutive transactions may then use different connections of
// the server, so prepared statements cannot be used.
func IsPooled(conn *pgx.Conn) bool { return conn.PgConn().CustomData()[pooledKey] != nil }
