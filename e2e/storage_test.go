package e2e_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"uuid"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

// must returns a function that returns v, or ends the test if err is not nil.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// installation is a mesh of three sites whose data outlives their processes.
type installation struct {
	*meshtest.Mesh
	databases []string // by site
}

// onEachDatabase runs a test with a new installation that has these settings, on SQLite and on PostgreSQL.
func onEachDatabase(t *testing.T, settings []string, test func(*testing.T, *installation)) {
	t.Helper()
	for _, kind := range []string{"sqlite", "postgres"} {
		t.Run(kind, func(t *testing.T) {
			in := &installation{Mesh: newMesh(t, meshtest.Options{Sites: 3, Settings: settings})}
			for range in.Options.Sites {
				if kind == "postgres" {
					in.databases = append(in.databases, migrated.Postgres(t))
				} else {
					in.databases = append(in.databases, migrated.SQLite(t, filepath.Join(t.TempDir(), "site.db")))
				}
			}
			in.Options.Prepare = func(i int, s *meshtest.Site) { s.Env = append(s.Env, "DATABASE_URL="+in.databases[i]) }
			test(t, in)
		})
	}
}

func closeOrFail(t *testing.T, c io.Closer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func connect(t *testing.T, dsn string) (db *sql.DB, isSQLite bool) {
	t.Helper()
	if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		return must(sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(10000)"))(t), true
	}
	return must(sql.Open("pgx", dsn))(t), false
}

// backUp copies the database of the stopped site i, and returns the address of the copy.
func (in *installation) backUp(t *testing.T, i int) string {
	t.Helper()
	if path, ok := strings.CutPrefix(in.databases[i], "sqlite:"); ok {
		backup := filepath.Join(t.TempDir(), "backup.db")
		copyDatabase(t, path, backup)
		return "sqlite:" + backup
	}
	address, name := must(url.Parse(in.databases[i]))(t), "backup_"+uuid.New().String()[:8]
	db, _ := connect(t, in.databases[i])
	// PostgreSQL copies only a database without other sessions. Those of a real site end with its process, but this site
	// ran in the process of the test.
	if ended := cells(t, db, "SELECT state, query, pg_terminate_backend(pid, 30000) FROM pg_stat_activity "+
		"WHERE datname = current_database() AND pid <> pg_backend_pid()"); len(ended) > 0 {
		t.Logf("ended the remaining sessions of the stopped site: %q", ended)
	}
	_, err := db.ExecContext(t.Context(), fmt.Sprintf("CREATE DATABASE %s TEMPLATE %q", name, address.Path[1:]))
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	address.Path = "/" + name
	return address.String()
}

// tablesWith returns the tables of site i that contain a text.
func (m mesh) tablesWith(t *testing.T, i int, text string) (found []string) {
	t.Helper()
	db, isSQLite := connect(t, m.Sites[i].Settings().DatabaseURL)
	defer closeOrFail(t, db)
	list := "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"
	if isSQLite {
		list = "SELECT name FROM sqlite_master WHERE type = 'table'"
	}
	for _, table := range cells(t, db, list) {
		if strings.Contains(strings.Join(cells(t, db, fmt.Sprintf("SELECT * FROM %q", table)), " "), text) {
			found = append(found, table)
		}
	}
	return found
}

// cells returns all values in the result of a query.
func cells(t *testing.T, db *sql.DB, query string) (all []string) {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }() // Err returns the error
	row := make([]any, len(must(rows.Columns())(t)))
	for rows.Next() {
		for i := range row {
			row[i] = new(sql.NullString)
		}
		if err := rows.Scan(row...); err != nil {
			t.Fatal(err)
		}
		for _, cell := range row {
			all = append(all, cell.(*sql.NullString).String)
		}
	}
	return must(all, rows.Err())(t)
}

// streamsWith returns the streams of site i that contain a text.
func (m mesh) streamsWith(t *testing.T, i int, text string) (found []string) {
	t.Helper()
	// Without a deadline, the list ends with an error after five seconds, which include the time of this loop.
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	js := m.reader(t, i).JetStream()
	streams := js.ListStreams(ctx)
	for info := range streams.Info() {
		s := must(js.Stream(ctx, info.Config.Name))(t)
		for sequence := max(info.State.FirstSeq, 1); sequence <= info.State.LastSeq; sequence++ {
			msg, err := s.GetMsg(ctx, sequence)
			if !errors.Is(err, jetstream.ErrMsgNotFound) && bytes.Contains(must(msg, err)(t).Data, []byte(text)) {
				found = append(found, info.Config.Name)
				break
			}
		}
	}
	return must(found, streams.Err())(t)
}
