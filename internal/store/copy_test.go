package store_test

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func execute(t *testing.T, s *store.Store, statements string) {
	t.Helper()
	dbtest.Must(dbtest.DB(s).Writer.DB.ExecContext(t.Context(), statements))(t)
}

func selectTexts(t *testing.T, s *store.Store, query string, args ...any) (texts []string) {
	t.Helper()
	if err := dbtest.DB(s).Reader.NewRaw(query, args...).Scan(t.Context(), &texts); err != nil {
		t.Fatal(err)
	}
	return texts
}

func copyOf(t *testing.T, dsn string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "it's a copy?")
	if err := store.CopyToFile(t.Context(), dsn, file, func(int64) {}); err != nil {
		t.Fatal(err)
	}
	return file
}

// dumpOf returns the copy that version 0.3.0 makes of a database.
func dumpOf(t *testing.T, dsn string) (file string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "dump")
	dump := exec.Command(testprogram.Find(t, "pg_dump"), "--format=custom", "--compress=0", "--file="+file, dsn)
	if out, err := dump.CombinedOutput(); err != nil {
		t.Fatalf("pg_dump: %v: %s", err, out)
	}
	return file
}

func loadCopy(t *testing.T, dsn, file string) {
	t.Helper()
	if err := store.CopyFromFile(t.Context(), dsn, file, func(int64) {}); err != nil {
		t.Fatal(err)
	}
}

const publicTables = "SELECT relname FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace " +
	"ORDER BY oid"

// fillEveryTable adds rows to each empty table of PostgreSQL: with awkward values, with empty ones, and with NULL.
func fillEveryTable(t *testing.T, s *store.Store) {
	t.Helper()
	values := map[string][3]string{
		"text":    {`E'it''s "ü" \\ \t ? 😀\n\\.\n'`, `''`, `'007'`},
		"bytea":   {`'\x00ff5c'`, `''`, `'\x01'`},
		"jsonb":   {`'["a\\b", {"ü": 1}]'`, `'[]'`, `'[1]'`},
		"bigint":  {"9223372036854775807", "0", "-1"},
		"integer": {"1", "0", "-1"},
		"boolean": {"true", "false", "true"},

		"double precision":         {"0.30000000000000004", "0", "2"},
		"timestamp with time zone": {`'2026-03-04 05:06:07.123456+02'`, `'1970-01-01Z'`, `'9999-12-31Z'`},
	}
	for _, table := range selectTexts(t, s, publicTables) {
		var columns []struct {
			Name, Type string
			Required   bool
		}
		if err := dbtest.DB(s).Reader.NewRaw(`SELECT quote_ident(attname) AS name, atttypid::regtype::text AS type,
			attnotnull AS required FROM pg_attribute WHERE attrelid = ?::regclass AND attnum > 0 AND NOT attisdropped
			AND attidentity = ''`, table).Scan(t.Context(), &columns); err != nil {
			t.Fatal(err)
		}
		if len(selectTexts(t, s, "SELECT 'row' FROM "+table)) > 0 {
			continue
		}
		for i := range 3 {
			var names, row []string
			for _, c := range columns {
				value := values[c.Type][i]
				switch {
				case value == "":
					t.Fatalf("%s.%s has the new type %s: add values, and convert it in copydb", table, c.Name, c.Type)
				case c.Name == "site_b": // must follow site_a
					value = "'z'"
				case i == 2 && !c.Required:
					value = "NULL"
				}
				names, row = append(names, c.Name), append(row, value)
			}
			execute(t, s, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", table, strings.Join(names, ", "),
				strings.Join(row, ", ")))
		}
	}
	execute(t, s, "DELETE FROM outbox WHERE id = 3; UPDATE restriction_head SET number = 7")
}

// contentOf returns all rows of PostgreSQL, and the next value of each sequence.
func contentOf(t *testing.T, s *store.Store) []string {
	t.Helper()
	all := selectTexts(t, s, "SELECT relname || nextval(oid) FROM pg_class WHERE relkind = 'S'")
	for _, table := range selectTexts(t, s, publicTables) {
		all = append(all, selectTexts(t, s, "SELECT ? || whole::text FROM "+table+" whole", table)...)
	}
	slices.Sort(all)
	return all
}

func TestCopyKeepsEveryValueOfEveryTable(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	from := dbtest.Fixture{DSN: postgrestest.Start(t)}
	s := from.Migrated(t)
	fillEveryTable(t, s)
	sqlite := "sqlite:" + filepath.Join(t.TempDir(), "site.db")
	loadCopy(t, sqlite, copyOf(t, from.DSN))
	files := map[string]string{"PostgreSQL": copyOf(t, from.DSN), "SQLite": copyOf(t, sqlite), "0.3.0": dumpOf(t, from.DSN)}
	want := contentOf(t, s)
	for name, file := range files {
		to := dbtest.Fixture{DSN: postgrestest.Start(t)}
		loadCopy(t, to.DSN, file)
		dbtest.Equal(t, "the copy of "+name, contentOf(t, to.Open(t)), want)
	}
}

// ordinaryUser returns the DSN of a new user without rights in a database.
func ordinaryUser(t *testing.T, admin *store.Store, dsn string) (name string, u *url.URL) {
	t.Helper()
	name, u = "user_"+strings.ToLower(rand.Text()), dbtest.Must(url.Parse(dsn))(t)
	password := rand.Text()
	execute(t, admin, fmt.Sprintf("CREATE USER %s PASSWORD '%s'", name, password))
	t.Cleanup(func() {
		dbtest.Must(dbtest.DB(admin).Writer.Exec(fmt.Sprintf("DROP OWNED BY %s; DROP USER %[1]s", name)))(t)
	})
	u.User = url.UserPassword(name, password)
	return name, u
}

func TestCopyWorksInSharedDatabase(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		setup, options string
		pooled, dumped bool
	}{
		"PgBouncer":                   {pooled: true},
		"PgBouncer and copy of 0.3.0": {pooled: true, dumped: true},
		"own schema and copy of 0.3.0": {
			setup: "CREATE SCHEMA AUTHORIZATION $user; CREATE TABLE public.alerts AS SELECT 1", dumped: true,
		},
		"options in the URL": {
			setup: "CREATE SCHEMA soc AUTHORIZATION $user", options: "&search_path=soc&statement_timeout=60s",
		},
		"settings of the server": {
			setup: "ALTER USER $user SET DateStyle = German; ALTER USER $user SET bytea_output = escape; " +
				"ALTER USER $user SET standard_conforming_strings = off",
		},
	} {
		t.Run(name, func(t *testing.T) {
			direct := postgrestest.Start(t)
			admin := dbtest.Fixture{DSN: direct}.Open(t)
			user, u := ordinaryUser(t, admin, direct)
			execute(t, admin, strings.ReplaceAll("GRANT ALL ON SCHEMA public TO $user; CREATE EXTENSION pg_stat_statements; "+
				"CREATE TABLE tickets AS SELECT 'old' AS title; "+tt.setup, "$user", user))
			u.RawQuery += tt.options
			f := dbtest.Fixture{DSN: u.String()}
			if tt.pooled {
				f.DSN = dbtest.StartPgBouncer(t, f.DSN, "transaction")
			}
			s := f.Migrated(t)
			dbtest.Raise(t, s, dbtest.Raising(dbtest.AlertOf(t, `C:\new\`, dbtest.T0)))
			file, messages := copyOf(t, f.DSN), dbtest.Messages(t, s)
			if tt.dumped {
				file = dumpOf(t, direct)
			}
			dbtest.Raise(t, s, dbtest.Raising(dbtest.AlertOf(t, "after the copy", dbtest.After(time.Hour))))
			execute(t, admin, "INSERT INTO tickets VALUES ('new')")

			loadCopy(t, f.DSN, file)
			dbtest.Equal(t, "alerts", dbtest.Titles(t, s), []string{`C:\new\`})
			dbtest.Equal(t, "outbox", dbtest.Messages(t, s), messages)
			dbtest.Equal(t, "a quoted value", selectTexts(t, s, "SELECT ?", `C:\new\`), []string{`C:\new\`})
			dbtest.Equal(t, "tickets", selectTexts(t, admin, "SELECT title FROM tickets ORDER BY 1"), []string{"new", "old"})
			dbtest.Raise(t, s, dbtest.Raising(dbtest.AlertOf(t, "after the restore", dbtest.After(time.Hour))))
		})
	}
}

func TestCopyReplacesNewerDatabaseOrChangesNothing(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	f := dbtest.Fixture{DSN: postgrestest.Start(t)}
	s := f.Migrated(t)
	empty := copyOf(t, f.DSN)
	dbtest.Raise(t, s, dbtest.Raising(dbtest.AlertOf(t, "stays", dbtest.T0)))
	fails := func(file string, code fault.Code, text string) {
		t.Helper()
		dbtest.IsFault(t, store.CopyFromFile(t.Context(), f.DSN, file, func(int64) {}), code, text)
		dbtest.Equal(t, "alerts", dbtest.Titles(t, s), []string{"stays"})
	}
	execute(t, s, "CREATE VIEW report AS SELECT title FROM alerts")
	fails(empty, fault.Conflict, "view report")
	execute(t, s, "DROP VIEW report; ALTER TABLE holds RENAME TO future; "+
		"INSERT INTO auroramesh_migrations VALUES ('9999_future', now())")
	fails(copyOf(t, f.DSN), fault.Unsupported, "9999_future")
	fails(dumpOf(t, postgrestest.Start(t)), fault.Malformed, "no tables of a site")

	loadCopy(t, f.DSN, empty)
	if tables := selectTexts(t, s, publicTables); slices.Contains(tables, "future") || len(dbtest.Titles(t, s)) > 0 {
		t.Errorf("data of the newer version remains: tables %v, alerts %v", tables, dbtest.Titles(t, s))
	}
}

func TestCopyOfRestoredDatabaseKeepsNextIDs(t *testing.T) {
	plaintest.Long(t)
	t.Parallel()
	dsn := migrated.Postgres(t)
	s := dbtest.Fixture{DSN: dsn}.Open(t)
	fillEveryTable(t, s) // it deletes the third row of the outbox
	next := func() []string { return selectTexts(t, s, "SELECT nextval(pg_get_serial_sequence('outbox', 'id'))") }
	loadCopy(t, dsn, copyOf(t, dsn))
	file := copyOf(t, dsn)
	loadCopy(t, dsn, file)
	dbtest.Equal(t, "next ID", next(), []string{"4"})

	old := dbtest.Must(sql.Open("sqlite", (&url.URL{Scheme: "file", Path: file}).String()))(t)
	_, err := old.ExecContext(t.Context(), "UPDATE sqlite_sequence SET seq = 0")
	dbtest.Must(0, errors.Join(err, old.Close()))(t)
	loadCopy(t, dsn, file)
	dbtest.Equal(t, "next ID after a backup of 0.4.0", next(), []string{"3"})
}
