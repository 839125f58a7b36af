package history

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A shift has up to shiftPositions positions in the site log, and a history up to maxCopies copies of it.
const shiftPositions, maxCopies = 200_000, 2000

// Past is the length of a history.
type Past struct {
	Copies   int
	Interval time.Duration
	Progress func(copied int) // may be nil
}

// Repeat copies the shift back in time in the database of a stopped site. Call it once for each of the two sites. The
// copies keep the signatures of the shift, which are not valid for them.
func (s Shift) Repeat(ctx context.Context, dsn string, past Past) (err error) {
	if past.Copies > maxCopies {
		return fmt.Errorf("invalid number of copies %d: use at most %d", past.Copies, maxCopies)
	}
	c, driver, source := copier{Shift: s, Past: past}, "pgx", dsn
	if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
		c.isSQLite, driver, source = true, "sqlite", path
	}
	pool, err := sql.Open(driver, source)
	if err != nil {
		return err
	}
	if c.db, err = pool.Conn(ctx); err == nil { // one connection has the temporary tables
		err = errors.Join(c.run(ctx), c.db.Close())
	}
	if err := errors.Join(err, pool.Close()); err != nil {
		return fmt.Errorf("copying a shift: %w", err)
	}
	st, err := store.Open(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	return errors.Join(c.addAudit(ctx, st), index(ctx, st))
}

type copier struct {
	Shift
	Past
	db       *sql.Conn
	isSQLite bool
}

func (c copier) run(ctx context.Context) error {
	first, last := []string{"SET synchronous_commit = off"}, "VACUUM ANALYZE"
	if c.isSQLite {
		first = []string{"PRAGMA journal_mode = OFF", "PRAGMA synchronous = OFF", "PRAGMA cache_size = -1000000"}
		last = "PRAGMA journal_mode = WAL"
	}
	first = append(first, "CREATE TEMP TABLE touches AS SELECT entry_id FROM open_touches",
		"CREATE TEMP TABLE hashes AS SELECT id AS alert_id, dedup_hash AS hash FROM alerts LIMIT 0",
		"CREATE UNIQUE INDEX hashes_id ON hashes (alert_id)")
	inserts := make([]string, len(tables))
	for i, t := range tables {
		shift := "shift_" + strconv.Itoa(i)
		first = append(first, "CREATE TEMP TABLE "+shift+" AS SELECT * FROM "+t.name+" WHERE "+cmp.Or(t.where, "TRUE"))
		insert, err := c.insertOf(ctx, t)
		if err != nil {
			return err
		}
		inserts[i] = insert + " FROM " + shift
	}
	copies, err := c.readCopies(ctx)
	if err := cmp.Or(err, c.exec(ctx, 0, append(first, moveShift...)...)); err != nil {
		return err
	}
	const perCommit = 50
	for age := c.Copies; age > 0; age-- {
		all := c.hashesOf(copies, age)
		if age == c.Copies || age%perCommit == 0 {
			all = append([]string{"BEGIN"}, all...)
		}
		for i, t := range tables {
			switch {
			case t.maxAge > 0 && time.Duration(age)*c.Interval >= t.maxAge:
			case t.time == "" || age == c.Copies: // the oldest copy also has the open work
				all = append(all, inserts[i])
			default:
				all = append(all, inserts[i]+" WHERE "+t.time+" < $E")
			}
		}
		if age%perCommit == 1 {
			all = append(all, "COMMIT")
		}
		if err := c.exec(ctx, age, all...); err != nil {
			return err
		}
		if c.Progress != nil {
			c.Progress(c.Copies - age + 1)
		}
	}
	return errors.Join(c.exec(ctx, 0, finish...), c.exec(ctx, 0, last))
}

func (c copier) timeOf(age int) time.Time { return c.end.Add(-time.Duration(age) * c.Interval) }

// prefix returns the start of the UUIDs of a copy, which are in the order of time.
func (c copier) prefix(age int) string { return fmt.Sprintf("%08x", c.timeOf(age).UnixMilli()>>16) }

// exec runs statements for the copy with an age. $A stands for that age, and $E for the end of the shift.
func (c copier) exec(ctx context.Context, age int, statements ...string) error {
	back, end := fmt.Sprint((time.Duration(age) * c.Interval).Microseconds()), fmt.Sprint(c.end.UnixMicro())
	if !c.isSQLite {
		back, end = "interval '"+back+" microseconds'", c.end.Format("'"+time.RFC3339Nano+"'")
	}
	values := strings.NewReplacer("$P", c.prefix(age), "$N", strconv.Itoa((maxCopies-age)*shiftPositions), "$A", back,
		"$E", end)
	for _, s := range statements {
		if _, err := c.db.ExecContext(ctx, values.Replace(s)); err != nil {
			return fmt.Errorf("%.40s: %w", s, err)
		}
	}
	return nil
}

// insertOf returns the start of the statement that copies all columns of a table.
func (c copier) insertOf(ctx context.Context, t table) (string, error) {
	rows, err := c.db.QueryContext(ctx, "SELECT * FROM "+t.name+" LIMIT 0") //nolint:gosec // the name is a constant
	if err != nil {
		return "", err
	}
	all, err := rows.Columns()
	var columns, values []string
	for _, column := range all {
		value, differs := t.values[column]
		if differs && value == "" {
			continue
		}
		value = cmp.Or(value, column)
		if (strings.HasSuffix("_"+column, "_at") || column == "until") && value != "NULL" {
			value += " - $A"
		}
		columns, values = append(columns, column), append(values, value)
	}
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s", t.name, strings.Join(columns, ", "), strings.Join(values, ", ")),
		errors.Join(err, rows.Err(), rows.Close())
}

// peerAlert identifies an alert of the other site.
type peerAlert struct {
	id, originID string
	origin       federation.SiteID
}

func (c copier) readCopies(ctx context.Context) (all []peerAlert, err error) {
	rows, err := c.db.QueryContext(ctx, "SELECT id, origin_site, origin_alert_id FROM alerts WHERE origin_site <> ''")
	if err != nil {
		return nil, err
	}
	for err == nil && rows.Next() {
		var a peerAlert
		err = rows.Scan(&a.id, &a.origin, &a.originID)
		all = append(all, a)
	}
	return all, errors.Join(err, rows.Err(), rows.Close())
}

// hashesOf returns the statements that provide the hashes by which a site finds the alerts of a peer.
func (c copier) hashesOf(alerts []peerAlert, age int) []string {
	rows := make([]string, len(alerts))
	for i, a := range alerts {
		rows[i] = fmt.Sprintf("('%s', '%s')", a.id, federation.ReplayHash(a.origin, c.prefix(age)+a.originID[8:]))
	}
	empty := "TRUNCATE hashes"
	if c.isSQLite {
		empty = "DELETE FROM hashes"
	}
	return []string{empty, "INSERT INTO hashes VALUES " + strings.Join(rows, ", ")}
}

// addAudit adds a record for each alert that a person has worked on. Copies would break the chain of their hashes.
func (c copier) addAudit(ctx context.Context, st *store.Store) error {
	var entries []access.Entry
	for age := c.Copies; age > 0; age-- {
		for range 1 + c.alerts/workedEvery {
			id := c.prefix(age) + uuid.New().String()[8:]
			entries = append(entries, access.Entry{
				ID: id, At: c.timeOf(age), Kind: access.KindSession, Who: Owner, Name: Owner, Result: http.StatusOK,
				Action: "PATCH /api/v1/alerts/{id}", Target: "/api/v1/alerts/" + id,
			})
		}
		if len(entries) >= 100 || age == 1 {
			if _, err := st.AppendAudit(ctx, entries); err != nil {
				return err
			}
			entries = nil
		}
	}
	return nil
}

// index does the background work that a site would have done over time.
func index(ctx context.Context, st *store.Store) (err error) {
	for n := 1; n > 0 && err == nil; {
		n, err = st.IndexWords(ctx, 100)
	}
	return errors.Join(err, st.AdvanceTotals(ctx, time.Now()))
}
