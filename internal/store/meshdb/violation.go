package meshdb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type violationRow struct {
	bun.BaseModel `bun:"table:violations,alias:v"`
	Site          federation.SiteID        `bun:"site,pk"`
	Kind          federation.ViolationKind `bun:"kind,pk"`
	Value         string                   `bun:"value"`
	Count         int                      `bun:"count"`
	At            sqldb.Timestamp          `bun:"at"`
}

// RecordViolations stores violations. For each site and kind of violation, the database has only one row, with the last
// value and the total number.
func (s Tables) RecordViolations(ctx context.Context, all []federation.Violation) error {
	if len(all) == 0 {
		return nil
	}
	return s.db.Write(ctx, "recording violations", func(ctx context.Context, tx bun.Tx) error {
		return recordViolations(ctx, tx, all)
	})
}

func recordViolations(ctx context.Context, tx bun.Tx, all []federation.Violation) error {
	var rows []violationRow
	for _, v := range all {
		i := slices.IndexFunc(rows, func(r violationRow) bool { return r.Site == v.Site && r.Kind == v.Kind })
		if i < 0 {
			i, rows = len(rows), append(rows, violationRow{Site: v.Site, Kind: v.Kind})
		}
		rows[i].Value, rows[i].At = v.Value, sqldb.Stamp(v.At)
		rows[i].Count += v.Count
	}
	slices.SortFunc(rows, func(a, b violationRow) int { // a fixed order prevents deadlocks
		return cmp.Or(cmp.Compare(a.Site, b.Site), cmp.Compare(a.Kind, b.Kind))
	})
	for i := range rows {
		_, err := tx.NewInsert().Model(&rows[i]).On("CONFLICT (site, kind) DO UPDATE").
			Set("value = EXCLUDED.value").Set("at = EXCLUDED.at").Set("count = v.count + EXCLUDED.count").Exec(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// Violations returns the violations since the given time, sorted by site and kind. If that time is zero, it returns all
// violations.
func (s Tables) Violations(ctx context.Context, since time.Time) ([]federation.Violation, error) {
	var rows []violationRow
	q := s.db.Reader.NewSelect().Model(&rows).OrderExpr("site, kind")
	if !since.IsZero() {
		q = q.Where("at >= ?", sqldb.Stamp(since))
	}
	if err := q.Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing the violations", err)
	}
	all := make([]federation.Violation, len(rows))
	for i, r := range rows {
		all[i] = federation.Violation{Site: r.Site, Kind: r.Kind, Value: r.Value, Count: r.Count, At: r.At.Time}
	}
	return all, nil
}
