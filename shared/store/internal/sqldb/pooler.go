package sqldb

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
)

// lateSettings are the settings that PgBouncer does not accept in the first message of a connection.
var lateSettings = []string{"statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "bytea_output"}

// pooledKey is the key that is set in the custom data of a connection if it goes through a pooler such as PgBouncer.
const pooledKey = "pooled"

// setAfterConnect removes lateSettings from the configuration and returns a function that sets them after a connection
// was opened. This function also detects a pooler between this process and the server. With a pooler, consecutive
// transactions may use different connections of the server, so prepared statements cannot be used.
func setAfterConnect(config *pgx.ConnConfig) func(context.Context, *pgx.Conn) error {
	var sql strings.Builder
	for _, name := range lateSettings {
		if value, set := config.RuntimeParams[name]; set {
			fmt.Fprintf(&sql, "SET %s = '%s'; ", name, strings.ReplaceAll(value, "'", "''"))
			delete(config.RuntimeParams, name)
		}
	}
	sql.WriteString("SELECT pg_backend_pid()")
	return func(ctx context.Context, conn *pgx.Conn) error {
		results, err := conn.PgConn().Exec(ctx, sql.String()).ReadAll()
		if err != nil {
			return err
		}
		last := results[len(results)-1]
		// A pooler invents the process ID that it sends to its clients.
		if len(last.Rows) != 1 || string(last.Rows[0][0]) != strconv.FormatUint(uint64(conn.PgConn().PID()), 10) {
			conn.PgConn().CustomData()[pooledKey] = true
		}
		return nil
	}
}

// isPooled reports whether a connection uses a pooler.
func isPooled(conn *pgx.Conn) bool { return conn.PgConn().CustomData()[pooledKey] != nil }
