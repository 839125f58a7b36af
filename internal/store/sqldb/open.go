package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/uptrace/bun"
	_ "modernc.org/sqlite" // registers the driver "sqlite"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/store/pgserver"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// badDSN returns the error for an invalid DSN. The error contains only the scheme, because the rest may contain a
// password.
func badDSN(dsn, allowed string) error {
	scheme, rest, ok := strings.Cut(dsn, ":")
	shown := scheme + ":"
	switch {
	case !ok || strings.ContainsAny(scheme, "@=/ "):
		shown = "" // no scheme at all
	case strings.HasPrefix(rest, "//"):
		shown += "//…"
	case rest != "":
		shown += "…"
	}
	var wrong fault.Fields
	wrong.Add("database", shown, allowed)
	return wrong.Err("the database cannot be opened")
}

// Limits limits how many connections one process opens to a PostgreSQL server, and how long a statement may take.
// SQLite ignores them.
type Limits struct {
	MaxOpen     int           // open connections
	MaxIdle     int           // idle connections
	MaxLifetime time.Duration // maximum age of a connection; a new connection finds a server whose address has changed
	MaxIdleTime time.Duration // maximum time for which an unused connection stays open
	Statement   time.Duration // timeout of a statement
	Lock        time.Duration // timeout for acquiring a lock
	Hanging     time.Duration // timeout of a transaction whose process sends nothing; 0: 10 s
	// ReadyWhenBusy makes [Database.Ready] succeed while all connections are in use. A small pool is often full, and a
	// check that waits for a connection would report the database as down.
	ReadyWhenBusy bool
}

func openPostgres(dsn string, limits Limits) (*DB, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil { // do not wrap err: its text may contain the DSN
		return nil, badDSN(dsn, "postgres://USER:PASSWORD@HOST:PORT/DATABASE with options such as ?sslmode=verify-full, each in the form that PostgreSQL knows, special characters in %XX form")
	}
	pgserver.Configure(config, limits.Statement, limits.Lock, limits.Hanging)
	return OverPostgres(config, limits), nil
}

// OverPostgres returns a database that connects to PostgreSQL with the given configuration.
func OverPostgres(config *pgx.ConnConfig, limits Limits) *DB {
	db := &DB{SearchLimits: DefaultSearchLimits, Dialect: postgres, readyWhenBusy: limits.ReadyWhenBusy}
	pool := db.Server.Open(config)
	pool.SetMaxOpenConns(limits.MaxOpen)
	pool.SetMaxIdleConns(limits.MaxIdle)
	pool.SetConnMaxIdleTime(limits.MaxIdleTime)
	pool.SetConnMaxLifetime(limits.MaxLifetime)
	db.Reader = bun.NewDB(pool, postgres.bun())
	db.Writer = db.Reader
	return db
}

// sqliteSettings apply to every SQLite connection. synchronous(FULL) protects acknowledged alerts from a power failure.
// With _txlock=immediate, a write transaction takes the write lock at its start. Otherwise it would take the lock after
// its first reads, and SQLite would fail it instead of waiting for the lock. secure_delete must always be on, because
// content has left the outbox long before it is erased. FAST omits free pages, which an erasure overwrites itself.
const sqliteSettings = "?_txlock=immediate&_pragma=busy_timeout(5000)&_pragma=foreign_keys(1)" +
	"&_pragma=synchronous(FULL)&_pragma=secure_delete(FAST)"

// writerSettings are further settings of the connection that writes. Its cache of 8 MB holds most pages that a batch of
// alerts changes. Its temporary data is in memory, because a container may have no /tmp, and files are slow.
const writerSettings = "&_pragma=journal_mode(WAL)&_pragma=journal_size_limit(67108864)&_pragma=cache_size(-8000)" +
	"&_pragma=temp_store(MEMORY)"

func openSQLite(ctx context.Context, path string) (*DB, error) {
	if path == ":memory:" {
		// The database exists only as long as its connection, so the pool has exactly one.
		pool, err := sql.Open("sqlite", "file::memory:"+sqliteSettings)
		if err != nil {
			return nil, fmt.Errorf("opening a database in memory: %w", err)
		}
		pool.SetMaxOpenConns(1)
		db := bun.NewDB(pool, sqlite.bun())
		return &DB{SearchLimits: DefaultSearchLimits, Dialect: sqlite, Reader: db, Writer: db}, nil
	}
	if path == "" || strings.HasPrefix(path, "//") || strings.ContainsRune(path, 0) {
		return nil, badDSN("sqlite:"+path,
			"sqlite:PATH with the path of a file, e.g. sqlite:data/site.db or sqlite:/var/lib/auroramesh/site.db")
	}
	path, err := createFile(path)
	if err != nil {
		return nil, fmt.Errorf("creating the database: %w", err)
	}
	name := "file://" + (&url.URL{Path: path}).EscapedPath() + sqliteSettings
	// The writer sets the journal mode before the first reader connects.
	writers, err := sql.Open("sqlite", name+writerSettings)
	if err != nil {
		return nil, fmt.Errorf("opening the database %s: %w", path, err)
	}
	// Goroutines queue for the only writing connection. That is fairer and faster than SQLite's own polling, which
	// remains for other processes.
	writers.SetMaxOpenConns(1)
	if err := pingSQLite(ctx, writers); err != nil {
		return nil, errors.Join(Failed("opening the database "+path, err), writers.Close())
	}
	readers, err := sql.Open("sqlite", name+"&_query_only=1")
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening the database %s: %w", path, err), writers.Close())
	}
	conns := max(4, runtime.GOMAXPROCS(0))
	readers.SetMaxOpenConns(conns)
	readers.SetMaxIdleConns(conns)
	return &DB{
		SearchLimits: DefaultSearchLimits, Dialect: sqlite, Reader: bun.NewDB(readers, sqlite.bun()),
		Writer: bun.NewDB(writers, sqlite.bun()),
	}, nil
}

// pingSQLite opens the first connection. It retries for 5 seconds: if two programs open a new file at the same time,
// both switch its journal to WAL, and SQLite fails one of them immediately.
func pingSQLite(ctx context.Context, pool *sql.DB) error {
	deadline := time.Now().Add(5 * time.Second)
	for {
		err := pool.PingContext(ctx)
		if !isBusy(err) || time.Now().After(deadline) {
			return err
		}
		if backoff.Sleep(ctx, 10*time.Millisecond) != nil {
			return err
		}
	}
}

// createFile creates a missing database file and its directory, accessible only by their owner, and returns the
// absolute path.
func createFile(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return path, nil
	}
	if err != nil {
		return "", err
	}
	return path, f.Close()
}

// Open opens the database with the given DSN. It creates a missing SQLite file and its directory. It does not connect
// to a PostgreSQL server.
func Open(ctx context.Context, dsn string, limits Limits) (*DB, error) {
	scheme, rest, _ := strings.Cut(dsn, ":")
	switch {
	case scheme == "sqlite":
		return openSQLite(ctx, rest)
	case (scheme == "postgres" || scheme == "postgresql") && strings.HasPrefix(rest, "//"):
		return openPostgres(dsn, limits)
	}
	return nil, badDSN(dsn, "sqlite:PATH, sqlite::memory:, postgres://… or postgresql://…")
}

// CheckExists returns a NotFound error if the DSN names a SQLite file that does not exist. Use it before [store.Open]
// if the file must not be created. CheckExists does not check PostgreSQL; see [Database.Ready].
func CheckExists(dsn string) error {
	path, isFile := strings.CutPrefix(dsn, "sqlite:")
	if !isFile || path == ":memory:" {
		return nil
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.NotFound,
			"the database %s does not exist: create it with auroramesh migrate, "+
				"or set AURORAMESH_DIR or DATABASE_URL to the right path", path)
	}
	return nil
}
