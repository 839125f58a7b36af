package alertdb

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/store/pgcopy"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// InsertNew stores those of the given alerts from peers that are not stored yet, with their search marks, and returns
// them. It overwrites rows.
func InsertNew(ctx context.Context, p *sqldb.Pipe, rows []Row) ([]Row, error) {
	rows, err := withoutKnownVersions(ctx, p, rows)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	var inserted []string
	alerts, err := sqldb.InsertStatement(p, rows, sqldb.SkipExisting, "dedup_hash", sqldb.AppendTo(&inserted))
	if err != nil {
		return nil, err
	}
	p.Add(alerts)
	if _, err := p.Flush(ctx); err != nil {
		return nil, err
	}
	stored := filterByHash(rows, inserted, true)
	return stored, mark(p, stored...)
}

// withoutKnownVersions removes the later versions of stored alerts. Looking them up costs less than a skipped insert.
func withoutKnownVersions(ctx context.Context, p *sqldb.Pipe, rows []Row) ([]Row, error) {
	var hashes, known []string
	for _, r := range rows {
		if r.Version > 1 {
			hashes = append(hashes, r.DedupHash)
		}
	}
	if len(hashes) < 2 {
		return rows, nil
	}
	tx, err := p.Flush(ctx)
	if err == nil {
		err = tx.NewSelect().Model((*Row)(nil)).Column("dedup_hash").Where("?", sqldb.In("dedup_hash", hashes)).
			Scan(ctx, &known)
	}
	return filterByHash(rows, known, false), err
}

// CopyNew does the same as InsertNew, but with COPY. Because COPY cannot skip existing rows, CopyNew first reads which
// alerts exist, and stores only the others. If another transaction stores one of these in the meantime, CopyNew returns
// an error that [sqldb.IsConflict] recognises.
func CopyNew(ctx context.Context, p *sqldb.Pipe, rows []Row) ([]Row, error) {
	hashes := make([]string, len(rows))
	for i, r := range rows {
		hashes[i] = r.DedupHash
	}
	// LATERAL makes the planner look up each hash in the index. Otherwise it would scan a small table as a whole.
	var existing []string
	p.AddLookup(sqldb.Statement{
		Query: "SELECT h FROM unnest($1::text[]) AS h, LATERAL (SELECT FROM alerts WHERE dedup_hash = h LIMIT 1) AS a",
		Args:  []any{hashes}, Row: sqldb.AppendTo(&existing),
	})
	if _, err := p.Flush(ctx); err != nil {
		return nil, err
	}
	stored := filterByHash(rows, existing, false)
	if err := pgcopy.All(ctx, p.Conn, stored); err != nil {
		return nil, err
	}
	return stored, pgcopy.All(ctx, p.Conn, AllMarksOf(stored))
}

// filterByHash returns the rows whose dedup hash is in hashes. If include is false, it returns the other rows instead.
// It overwrites rows.
func filterByHash(rows []Row, hashes []string, include bool) []Row {
	given := make(map[string]bool, len(hashes))
	for _, h := range hashes {
		given[h] = true
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return given[r.DedupHash] != include })
}
