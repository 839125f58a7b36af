package pgserver

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const (
	connectTimeout = 5 * time.Second
	// idleInTransaction is the timeout after which the server ends a transaction of a hanging process and releases
	// its locks. Until then, no other process can store an alert.
	idleInTransaction = 10 * time.Second
	// lostClient is the time after which the server closes the connection of a machine that does not answer. The timeout
	// above does not run between the first and the last message of a batch.
	lostClient = 8 * time.Second
)

// milliseconds formats d for a PostgreSQL setting.
func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) + "ms" }

// Configure adds the settings that the store needs, with the timeouts of a statement, for acquiring a lock and of
// an idle transaction. The last may be zero.
func Configure(config *pgx.ConnConfig, statement, lock, idle time.Duration) {
	idle = cmp.Or(idle, idleInTransaction)
	// bun writes the values into the SQL, so cached prepared statements would never be used again. Only a pipe
	// prepares its statements, and does so itself.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	if config.ConnectTimeout == 0 {
		config.ConnectTimeout = connectTimeout
	}
	// Of several servers, a replica would otherwise be chosen if it comes first.
	isOther := func(f *pgconn.FallbackConfig) bool { return f.Host != config.Host || f.Port != config.Port }
	isChosen := config.ValidateConnect != nil || strings.Contains(config.ConnString(), "target_session_attrs=")
	if !isChosen && slices.ContainsFunc(config.Fallbacks, isOther) {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	for name, value := range map[string]string{
		"application_name": "auroramesh", "TimeZone": "UTC", "statement_timeout": milliseconds(statement),
		"lock_timeout": milliseconds(lock), "idle_in_transaction_session_timeout": milliseconds(idle),
		"tcp_keepalives_idle": "4s", "tcp_keepalives_interval": "2s", "tcp_keepalives_count": "2",
		"tcp_user_timeout": milliseconds(lostClient), // keepalives are not sent while an answer is unconfirmed
	} { // the DSN can override each setting, for example with "?statement_timeout=60s"
		if _, set := config.RuntimeParams[name]; !set {
			config.RuntimeParams[name] = value
		}
	}
	// The driver and the query builder depend on these defaults, which an administrator can change.
	maps.Copy(config.RuntimeParams,
		map[string]string{"DateStyle": "ISO", "standard_conforming_strings": "on", "bytea_output": "hex"})
}
