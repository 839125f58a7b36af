package copydb

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// dump is a file of pg_dump, as in the backups of version 0.3.0. It can contain the objects of other programs too, so
// pg_restore only prints the rows of single tables, and never connects.
type dump struct{ path, schema string }

var (
	migrationsEntry = regexp.MustCompile(`(?m) TABLE DATA (.+) ` + sqldb.MigrationsTable + ` `)
	migrationRow    = regexp.MustCompile(`(?m)^(\d{4}_\w+)\t`)
	copyStatement   = regexp.MustCompile(`^COPY .* (\([\w", ]+\)) FROM stdin;`)
	lastValue       = regexp.MustCompile(`setval\('.*', (\d+), `)
)

func isDump(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	const magic = "PGDMP"
	start, err := io.ReadAll(io.LimitReader(f, int64(len(magic))))
	return string(start) == magic, err
}

// openDump finds the schema of the site. If the dump contains several sites, it is the current schema of conn.
func openDump(ctx context.Context, conn bun.Conn, path string) (dump, error) {
	d := dump{path: path}
	schemas, err := d.find(ctx, migrationsEntry, "--list")
	if err != nil {
		return d, err
	}
	if len(schemas) == 0 {
		return d, fault.New(fault.Malformed, "the backup has no tables of a site: restore its files with --keep-database")
	}
	if d.schema = schemas[0]; len(schemas) > 1 {
		err = conn.NewRaw("SELECT current_schema()").Scan(ctx, &d.schema)
	}
	if err == nil && !slices.Contains(schemas, d.schema) {
		err = fault.New(fault.Conflict, "the backup has sites in the schemas %s, but none in %s: choose one with "+
			"search_path in DATABASE_URL", strings.Join(schemas, ", "), d.schema)
	}
	return d, err
}

func (dump) Close() error { return nil }

func (d dump) migrations(ctx context.Context) ([]string, error) {
	return d.find(ctx, migrationRow, d.dataOf(sqldb.MigrationsTable)...)
}

func (d dump) lastID(ctx context.Context, table string) (int64, error) {
	found, err := d.find(ctx, lastValue, d.dataOf(table+"_id_seq")...)
	if err != nil {
		return 0, err
	}
	if len(found) != 1 {
		return 0, errors.New("the dump lacks its sequence")
	}
	return strconv.ParseInt(found[0], 10, 64)
}

func (d dump) send(ctx context.Context, t table, to *pgx.Conn, copied func(int64)) error {
	return d.read(ctx, d.dataOf(t.name), func(script *bufio.Reader) error {
		for {
			line, err := script.ReadString('\n')
			if err != nil {
				return fmt.Errorf("finding its rows in the dump: %w", err)
			}
			if m := copyStatement.FindStringSubmatch(line); m != nil {
				// The server ignores the rest of the script after the line \. that ends the rows.
				done, err := to.PgConn().CopyFrom(ctx, script, "COPY "+quote(t.name)+" "+m[1]+" FROM STDIN")
				copied(done.RowsAffected())
				return err
			}
		}
	})
}

func (d dump) dataOf(table string) []string {
	return []string{"--data-only", "--schema=" + d.schema, "--table=" + table, "--file=-"}
}

// find returns the first group of each match in a short output of pg_restore.
func (d dump) find(ctx context.Context, pattern *regexp.Regexp, args ...string) (found []string, err error) {
	err = d.read(ctx, args, func(r *bufio.Reader) error {
		text, err := io.ReadAll(r)
		for _, m := range pattern.FindAllSubmatch(text, -1) {
			found = append(found, string(m[1]))
		}
		return err
	})
	return found, err
}

// read calls use with the output of pg_restore.
func (d dump) read(ctx context.Context, args []string, use func(*bufio.Reader) error) error {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, "pg_restore", append(args, d.path)...) //nolint:gosec // no shell reads them
	cmd.Stderr = &messages
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if errors.Is(err, exec.ErrNotFound) {
		return fault.New(fault.NotFound, "pg_restore is missing, which a backup of version 0.3.0 needs: install the "+
			"client of PostgreSQL, on Debian the package postgresql-client")
	}
	if err != nil {
		return err
	}
	useErr := use(bufio.NewReader(out))
	_, err = io.Copy(io.Discard, out)
	if err := errors.Join(err, cmd.Wait()); err != nil && ctx.Err() == nil {
		return fmt.Errorf("pg_restore failed (%w): %s", err, strings.TrimSpace(messages.String()))
	}
	return errors.Join(useErr, ctx.Err())
}
