package alertdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// totalRow is the number of the stored alerts of a peer that have arrived before a time. A counter of all alerts would
// make the transactions that store them wait for each other. A trigger subtracts the deleted ones.
type totalRow struct {
	bun.BaseModel `bun:"table:alert_totals,alias:tt"`
	Origin        federation.SiteID `bun:"origin,pk"`
	Alerts        int               `bun:"alerts"`
	Until         sqldb.Timestamp   `bun:"until"`
}

const (
	// totalLag is the age from which an alert belongs to the total. No alert arrives with such an old time.
	totalLag = 24 * time.Hour
	// totalStep is the shortest period that is added to a total, and totalBatch the highest number of its alerts.
	totalStep, totalBatch = time.Hour, 200_000
)

func noTotal(origin federation.SiteID) totalRow {
	return totalRow{Origin: origin, Until: sqldb.Stamp(time.Unix(1, 0))}
}

func totalOf(ctx context.Context, tx bun.IDB, origin federation.SiteID) (totalRow, error) {
	var rows []totalRow
	err := tx.NewSelect().Model(&rows).Where("origin = ?", origin).Scan(ctx)
	return append(rows, noTotal(origin))[0], err
}

// rest selects the alerts that are not in the total.
func (t totalRow) rest(tx bun.IDB) *bun.SelectQuery {
	return tx.NewSelect().Model((*Row)(nil)).Where("source = ?", federation.FederatedSource+string(t.Origin)).
		Where("created_at >= ?", t.Until)
}

// CountAlertsOf returns the number of stored alerts by origin. An origin without alerts is missing from the result.
func (s Tables) CountAlertsOf(ctx context.Context, origins []federation.SiteID) (map[federation.SiteID]int, error) {
	counts := make(map[federation.SiteID]int, len(origins))
	err := s.db.Read(ctx, "counting alerts", func(ctx context.Context, tx bun.Tx) error {
		for _, origin := range origins {
			total, err := totalOf(ctx, tx, origin)
			if err != nil {
				return err
			}
			rest, err := total.rest(tx).Count(ctx)
			if err != nil {
				return err
			}
			if n := total.Alerts + int(rest); n > 0 {
				counts[origin] = n
			}
		}
		return nil
	})
	return counts, err
}

// AdvanceTotals counts the older alerts of each peer in advance for [Tables.CountAlertsOf]. It must not run at the same
// time as a deletion of alerts.
func (s Tables) AdvanceTotals(ctx context.Context, at time.Time) error {
	var origins []federation.SiteID
	err := s.db.Reader.NewSelect().Table("sites").Column("id").Scan(ctx, &origins)
	for _, origin := range origins {
		for more := true; more && err == nil; {
			more, err = s.advanceTotal(ctx, origin, at)
		}
	}
	return sqldb.Failed("counting older alerts", err)
}

func (s Tables) advanceTotal(ctx context.Context, origin federation.SiteID, at time.Time) (more bool, err error) {
	total, err := totalOf(ctx, s.db.Reader, origin)
	if total.Until.After(at) { // the clock has gone back, so new alerts have arrived before that time
		total = noTotal(origin)
	}
	until := sqldb.Stamp(at.Add(-totalLag))
	if err != nil || until.Sub(total.Until.Time) < totalStep {
		return false, err
	}
	var last []Row
	if err := total.rest(s.db.Reader).Column("created_at").Where("created_at < ?", until).Order("created_at").
		Offset(totalBatch).Limit(1).Scan(ctx, &last); err != nil {
		return false, err
	}
	if len(last) > 0 {
		until = sqldb.Stamp(last[0].CreatedAt.Add(time.Microsecond))
	}
	n, err := total.rest(s.db.Reader).Where("created_at < ?", until).Count(ctx)
	if err != nil {
		return false, err
	}
	total.Alerts, total.Until = total.Alerts+int(n), until
	_, err = s.db.Writer.NewInsert().Model(&total).On("CONFLICT (origin) DO UPDATE").Set("alerts = EXCLUDED.alerts").
		Set("until = EXCLUDED.until").Exec(ctx)
	return len(last) > 0, err
}
