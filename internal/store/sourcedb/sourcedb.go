// Package sourcedb stores the counts and the cursor of each source of records, and its last rejected records.
package sourcedb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Tables has the operations of this package. A Store embeds it as SourceTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }

type sourceRow struct {
	bun.BaseModel `bun:"table:sources,alias:src"`
	Name          string                                    `bun:"name,pk"`
	CreatedAt     sqldb.Timestamp                           `bun:"created_at"`
	Activity      sqldb.Document[federation.SourceActivity] `bun:"activity"`
	Cursor        string                                    `bun:"last_cursor"`
	Worker        string                                    `bun:"worker"`
	WorkerUntil   sqldb.Timestamp                           `bun:"worker_until"`
	Problem       string                                    `bun:"problem"`
}

// Source is the stored state of a source.
type Source struct {
	Name      string
	CreatedAt time.Time
	Activity  federation.SourceActivity
	// Cursor says where the source continues. It is empty at first.
	Cursor string
	// ClaimedUntil and Problem are those of the last successful [Claim].
	ClaimedUntil time.Time
	Problem      string
}

// Sources returns all stored sources by name.
func (s Tables) Sources(ctx context.Context) ([]Source, error) {
	var rows []sourceRow
	err := s.db.Reader.NewSelect().Model(&rows).Order("name").Scan(ctx)
	all := make([]Source, len(rows))
	for i, r := range rows {
		all[i] = Source{r.Name, r.CreatedAt.Time, r.Activity.V, r.Cursor, r.WorkerUntil.Time, r.Problem}
	}
	return all, sqldb.Failed("reading the sources", err)
}

// create adds the row of a source unless it exists.
func create(ctx context.Context, tx bun.IDB, name string, at time.Time) error {
	_, err := tx.NewInsert().Model(&sourceRow{Name: name, CreatedAt: sqldb.Stamp(at)}).On("CONFLICT DO NOTHING").Exec(ctx)
	return err
}

// Claim says that a worker runs a source until a certain time. To end a claim, set Until to the current time.
type Claim struct {
	Source, Worker string
	Until          time.Time
	Problem        string // why the worker cannot read or store records, or empty
}

// ClaimSource stores a claim, and reports whether it did. It fails while the claim of another worker lasts.
func (s Tables) ClaimSource(ctx context.Context, c Claim, at time.Time) (ok bool, err error) {
	err = s.db.Write(ctx, "claiming the source "+c.Source, func(ctx context.Context, tx bun.Tx) error {
		if err := create(ctx, tx, c.Source, at); err != nil {
			return err
		}
		ok, err = sqldb.Changed(tx.NewUpdate().Model((*sourceRow)(nil)).Set("worker = ?", c.Worker).
			Set("worker_until = ?", sqldb.Stamp(c.Until)).Set("problem = ?", c.Problem).Where("name = ?", c.Source).
			Where("(worker = ? OR worker_until IS NULL OR worker_until <= ? OR worker_until > ?)", c.Worker, sqldb.Stamp(at),
				sqldb.Horizon(c.Until, time.Minute)).Exec(ctx))
		return err
	})
	return ok && err == nil, err
}

// ReportSource adds a report to the counts of its source, and stores the cursor unless it is empty.
func (s Tables) ReportSource(ctx context.Context, r federation.SourceReport, cursor string, at time.Time) error {
	return s.db.Write(ctx, "storing the state of the source "+r.Name, func(ctx context.Context, tx bun.Tx) error {
		if err := create(ctx, tx, r.Name, at); err != nil {
			return err
		}
		row := sourceRow{Name: r.Name}
		if err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx); err != nil {
			return err
		}
		a := &row.Activity.V
		for _, t := range []*time.Time{&a.LastRecordAt, &a.LastPollAt, &a.LastRejectedAt, &a.LastLossAt, &a.LastErrorAt} {
			if t.After(sqldb.Horizon(at, 0).Time) { // it would hide all later ones
				*t = at.UTC().Add(-time.Minute)
			}
		}
		if a.Add(r.Activity); cursor != "" {
			row.Cursor = cursor
		}
		if err := sqldb.Update(ctx, tx, &row); err != nil {
			return err
		}
		return addRejected(ctx, tx, r)
	})
}
