//go:build linux

package faults_test

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	_ "github.com/jackc/pgx/v5/stdlib" // registers the driver "pgx"
)

// backups tracks the backups that a site will restore, so that the tests know which changes it can lose.
type backups struct {
	// phase increases before each backup and after each restore. So a change in an even phase is in every later backup.
	phase atomic.Int64
	// hasLostStreams is set if JetStream has lost data at any time.
	hasLostStreams atomic.Bool
	// files is locked while the database is replaced.
	files sync.RWMutex
}

// replace calls swap, which restores the database, while the tests do not use this database.
func (b *backups) replace(swap func() error) error {
	b.files.Lock()
	defer b.files.Unlock()
	defer b.phase.Add(1)
	return swap()
}

// isSafe reports whether no restore can undo a change that began in the given phase and has ended.
func (b *backups) isSafe(phase int64) bool { return phase%2 == 0 && b.phase.Load() == phase }

func (p planned) losesStreams() bool { return p.kind == "jetstream-deleted" || p.kind == "power-lost" }

// query reads from the database of the site, and calls row with the values of each row as texts.
func (n *node) query(ctx context.Context, query string, row func(values []string)) (err error) {
	n.backups.files.RLock()
	defer n.backups.files.RUnlock()
	driver, dsn := "pgx", n.dsn
	if path, ok := strings.CutPrefix(n.dsn, "sqlite:"); ok {
		driver, dsn = "sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(5000)"
	}
	db, err := sql.Open(driver, dsn)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	cells, values := make([]any, len(columns)), make([]string, len(columns))
	for i := range cells {
		cells[i] = new(sql.NullString)
	}
	for rows.Next() {
		if err := rows.Scan(cells...); err != nil {
			return err
		}
		for i, c := range cells {
			values[i] = c.(*sql.NullString).String
		}
		row(values)
	}
	return rows.Err()
}

// column returns the first value of each row of a query.
func (n *node) column(ctx context.Context, query string) (all []string, err error) {
	err = n.query(ctx, query, func(values []string) { all = append(all, values[0]) })
	return all, err
}
