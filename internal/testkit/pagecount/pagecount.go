// Package pagecount creates databases that count the pages which their clients read, from the disk or from a cache.
package pagecount

import (
	"database/sql"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib" // registers the driver "pgx"
	"modernc.org/libc"
	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/testpostgres"
)

// Database is an empty database.
type Database struct {
	DSN string
	// Read returns the number of pages since its last call. PostgreSQL also names the statement with most of them.
	Read func() (pages int, largest string)
	// Holds reports whether a condition in SQL is true. Its pages do not count.
	Holds func(condition string) bool
}

const sqliteFile = "counted-pages.db"

// connections has the DSN of each connection of a store to a database of [SQLite].
var connections sync.Map

func init() { // a later registration would race with other tests
	sqlite.RegisterConnectionHook(func(conn sqlite.ExecQuerierContext, dsn string) error {
		if strings.Contains(dsn, sqliteFile+"?_txlock") {
			connections.Store(conn, dsn)
		}
		return nil
	})
}

// SQLite returns a database that counts the pages of the connections of this process.
func SQLite(t testing.TB) Database {
	path := filepath.Join(t.TempDir(), sqliteFile)
	// The method Status of a connection must not run at the same time as a query, so this has its own thread state.
	state := libc.NewTLS()
	t.Cleanup(state.Close)
	return Database{"sqlite:" + path, func() (pages int, _ string) {
		results := state.Alloc(8)
		defer state.Free(8)
		for conn, dsn := range connections.Range {
			closing, ok := conn.(sync.Locker)
			if !ok || !strings.Contains(fmt.Sprint(dsn), path) {
				continue
			}
			closing.Lock()
			handle := uintptr(reflect.ValueOf(conn).Elem().FieldByName("db").Uint())
			for _, counter := range []int32{sqlite3.SQLITE_DBSTATUS_CACHE_HIT, sqlite3.SQLITE_DBSTATUS_CACHE_MISS} {
				if handle != 0 && sqlite3.Xsqlite3_db_status(state, handle, counter, results, results+4, 1) == sqlite3.SQLITE_OK {
					pages += int(binary.NativeEndian.Uint32(libc.GoBytes(results, 4)))
				}
			}
			closing.Unlock()
		}
		return pages, ""
	}, holds(t, "sqlite", path+"?_pragma=busy_timeout(60000)")}
}

// Postgres returns the database of a new server.
func Postgres(t testing.TB) Database {
	server, err := localpostgres.Run(t.Context(), "fsync=off", "autovacuum=off",
		"shared_preload_libraries=pg_stat_statements")
	testpostgres.Check(t, err)
	t.Cleanup(func() { check(t, server.Stop()) })
	conn, err := pgx.Connect(t.Context(), server.DSN()+"&dbname=template1")
	check(t, err)
	t.Cleanup(func() { check(t, conn.PgConn().Conn().Close()) })
	_, err = conn.Exec(t.Context(), "CREATE EXTENSION pg_stat_statements; SET pg_stat_statements.track = none")
	check(t, err)
	before := map[int64]int{}
	return Database{server.DSN(), func() (pages int, largest string) {
		var id, largestID int64
		var total, most int
		rows, err := conn.Query(t.Context(), "SELECT queryid, sum(shared_blks_hit + shared_blks_read)::bigint "+
			"FROM pg_stat_statements(false) GROUP BY queryid")
		check(t, err)
		_, err = pgx.ForEachRow(rows, []any{&id, &total}, func() error {
			n := total - before[id]
			if before[id], pages = total, pages+n; n > most {
				most, largestID = n, id
			}
			return nil
		})
		if err == nil && most > 50 {
			err = conn.QueryRow(t.Context(), "SELECT query FROM pg_stat_statements WHERE queryid = $1", largestID).Scan(&largest)
		}
		check(t, err)
		return pages, largest
	}, holds(t, "pgx", server.DSN()+"&pg_stat_statements.track=none")}
}

func holds(t testing.TB, driver, source string) func(string) bool {
	db, err := sql.Open(driver, source)
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	return func(condition string) (isTrue bool) {
		check(t, db.QueryRowContext(t.Context(), "SELECT "+condition).Scan(&isTrue))
		return isTrue
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
