package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // registers the driver "pgx"
	_ "modernc.org/sqlite"             // registers the driver "sqlite"
)

const question = `SELECT id, severity, tlp, source, title, dedup_hash, coalesce(origin_site, ''),
	coalesce(origin_alert_id, '') FROM alerts`

const logQuestion = `SELECT id, site, about, tlp, kind,
	CASE WHEN kind IN ('invited', 'offered', 'note') THEN body ELSE '' END FROM site_log`

const caseQuestion = `SELECT id, owner, closed FROM cases`

func readAll(ctx context.Context, o options) ([]queue, error) {
	answered, err := readAnswered(o.answered)
	if err != nil {
		return nil, err
	}
	noted, err := readAnswered(o.noted)
	if err != nil {
		return nil, err
	}
	excluded, errExcluded := readAnswered(o.excluded)
	invited, errInvited := readAnswered(o.invited)
	if err := errors.Join(errExcluded, errInvited); err != nil {
		return nil, err
	}
	var queues []queue
	for _, s := range o.sites {
		// The log is read first: an entry about a newer alert would have no alert to compare it with.
		entries, err := read(ctx, s.dsn, logQuestion, func(scan func(...any) error) (e entry, err error) {
			return e, scan(&e.ID, &e.Site, &e.About, &e.TLP, &e.Kind, &e.Body)
		})
		if err != nil {
			return nil, fmt.Errorf("reading the site log of %s: %w", s.site, err)
		}
		rows, err := read(ctx, s.dsn, question, func(scan func(...any) error) (r row, err error) {
			return r, scan(&r.ID, &r.Severity, &r.TLP, &r.Source, &r.Title, &r.DedupHash, &r.OriginSite, &r.OriginID)
		})
		if err != nil {
			return nil, fmt.Errorf("reading the alerts of %s: %w", s.site, err)
		}
		cases, err := read(ctx, s.dsn, caseQuestion, func(scan func(...any) error) (c state, err error) {
			return c, scan(&c.ID, &c.Owner, &c.Closed)
		})
		if err != nil {
			return nil, fmt.Errorf("reading the cases of %s: %w", s.site, err)
		}
		queues = append(queues, queue{
			Site: s.site, Rows: rows, Answered: answered[s.site], Entries: entries, Noted: noted[s.site], Cases: cases,
			Excluded: excluded[s.site], Invited: invited[s.site],
		})
		delete(answered, s.site)
	}
	for site := range answered {
		return nil, fmt.Errorf("%s contains alerts of %s, which is not one of the sites", o.answered, site)
	}
	return queues, nil
}

// read returns the rows of a query.
func read[T any](ctx context.Context, dsn, query string,
	next func(scan func(...any) error) (T, error)) (all []T, err error) {
	db, err := open(dsn)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		r, err := next(rows.Scan)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, rows.Err()
}

func open(dsn string) (*sql.DB, error) {
	path, ok := strings.CutPrefix(dsn, "sqlite:")
	if !ok {
		return sql.Open("pgx", dsn)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	// Open the file read-only, so that SQLite does not create a missing database.
	return sql.Open("sqlite", "file://"+(&url.URL{Path: path}).EscapedPath()+"?mode=ro&_pragma=busy_timeout(5000)")
}

// readAnswered reads a file with lines of the form "SITE VALUE", and returns the values by site.
func readAnswered(name string) (map[string][]string, error) {
	answered := map[string][]string{}
	if name == "" {
		return answered, nil
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(data)) {
		site, id, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok {
			return nil, fmt.Errorf("%s: %q does not have the form SITE ID", name, line)
		}
		answered[site] = append(answered[site], id)
	}
	return answered, nil
}
