package sqldb

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/jackc/pgx/v5/pgconn"
	sqlitedriver "modernc.org/sqlite"
	sqlitelib "modernc.org/sqlite/lib"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Failed adds the operation to err and classifies the errors on which a caller can act. The code is Unavailable if a
// retry may succeed, either now or after the database was repaired. It is Timeout if the database cancelled the
// statement. A *fault.Error stays unchanged.
func Failed(doing string, err error) error {
	var known *fault.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return err
	}
	switch kind, why := kindOf(err); kind {
	case fault.Unavailable, fault.Timeout:
		return fmt.Errorf("%s: %w: %w", doing, fault.New(kind, "%s", why), err)
	}
	return fmt.Errorf("%s: %w", doing, err)
}

// Messages for errors that the caller did not cause.
const (
	noAnswer     = "the database does not answer"
	noConnection = "the database has no free connection"
	readOnly     = "the database is read-only"
	tooSlow      = "the database did not finish in time"
	broken       = "the database needs disk space, or a repair by its operator"
)

// isBusy reports whether another connection has locked the SQLite database.
func isBusy(err error) bool {
	var lite *sqlitedriver.Error
	return errors.As(err, &lite) && lite.Code()&0xff == sqlitelib.SQLITE_BUSY
}

// IsConflict reports whether PostgreSQL rejected a row because its key exists.
func IsConflict(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == "23505" // unique_violation
}

// kindOf returns the fault code of a database error and the message for the caller.
func kindOf(err error) (fault.Code, string) {
	var (
		connect *pgconn.ConnectError
		pg      *pgconn.PgError
		lite    *sqlitedriver.Error
		network net.Error
	)
	switch {
	case errors.As(err, &pg) && pg.Code == "53300": // too_many_connections
		return fault.Unavailable, noConnection
	case errors.As(err, &connect):
		return fault.Unavailable, noAnswer
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return fault.Internal, "" // caused by the caller; fault.Of recognises it
	case errors.As(err, &pg):
		return kindOfSQLState(pg.Code)
	case errors.As(err, &lite):
		return kindOfSQLite(lite.Code() & 0xff)
	case errors.As(err, &network), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		errors.Is(err, net.ErrClosed), errors.Is(err, driver.ErrBadConn), pgconn.SafeToRetry(err):
		return fault.Unavailable, noAnswer
	}
	return fault.Internal, ""
}

// kindOfSQLState returns the fault code and the message for an error code of PostgreSQL.
func kindOfSQLState(code string) (fault.Code, string) {
	switch code {
	case "57014", "25P04": // query_canceled: statement_timeout; transaction_timeout
		return fault.Timeout, tooSlow
	case "25006": // read_only_sql_transaction: a replica, or a managed server whose disk is nearly full
		return fault.Unavailable, readOnly
	case "25P03", // idle_in_transaction_session_timeout
		"55006", "55P03": // object_in_use; lock_not_available
		return fault.Unavailable, noAnswer
	case "42501", // insufficient_privilege
		"42P01", "42703", // undefined_table; undefined_column: migrations are missing
		"XX001", "XX002": // data_corrupted; index_corrupted
		return fault.Unavailable, broken
	}
	switch code[:min(2, len(code))] {
	case "08", "40", "57": // connection, rollback (deadlock), operator intervention
		return fault.Unavailable, noAnswer
	case "28", "3D", "3F", "53", "58":
		// authorization, unknown database, unknown schema, resources (full disk), system (I/O error)
		return fault.Unavailable, broken
	}
	return fault.Internal, ""
}

// kindOfSQLite returns the fault code and the message for a primary result code of SQLite.
func kindOfSQLite(code int) (fault.Code, string) {
	switch code {
	case sqlitelib.SQLITE_BUSY, sqlitelib.SQLITE_LOCKED, sqlitelib.SQLITE_PROTOCOL, sqlitelib.SQLITE_SCHEMA:
		// a retry may succeed
		return fault.Unavailable, noAnswer
	case sqlitelib.SQLITE_FULL, sqlitelib.SQLITE_IOERR, sqlitelib.SQLITE_NOLFS, sqlitelib.SQLITE_NOMEM, // the machine
		sqlitelib.SQLITE_READONLY, sqlitelib.SQLITE_CANTOPEN, sqlitelib.SQLITE_PERM, // permissions of the file
		sqlitelib.SQLITE_CORRUPT, sqlitelib.SQLITE_NOTADB: // a damaged file
		return fault.Unavailable, broken
	}
	return fault.Internal, ""
}
