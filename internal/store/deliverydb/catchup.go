package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type catchUpRow struct {
	bun.BaseModel `bun:"table:catch_ups,alias:cu"`
	Peer          federation.SiteID                       `bun:"peer,pk"`
	CompleteUntil sqldb.Timestamp                         `bun:"complete_until"`
	Gap           sqldb.Document[*federation.DeliveryGap] `bun:"gap"`
}

// LastCatchUp returns the time up to which this site has the changes of the old alerts of a peer, and the last gap.
// Both may be zero.
func (s Tables) LastCatchUp(ctx context.Context, peer federation.SiteID) (time.Time, *federation.DeliveryGap, error) {
	var rows []catchUpRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("peer = ?", peer).Scan(ctx); err != nil || len(rows) == 0 {
		return time.Time{}, nil, sqldb.Failed("reading the last catch-up", err)
	}
	return rows[0].CompleteUntil.Time, rows[0].Gap.V, nil
}

// RecordCatchUp stores the results of [Tables.LastCatchUp].
func (s Tables) RecordCatchUp(ctx context.Context, peer federation.SiteID, until time.Time,
	gap *federation.DeliveryGap) error {
	row := catchUpRow{Peer: peer, CompleteUntil: sqldb.Stamp(until)}
	row.Gap.V = gap
	_, err := s.db.Writer.NewInsert().Model(&row).On("CONFLICT (peer) DO UPDATE").
		Set("complete_until = EXCLUDED.complete_until").Set("gap = EXCLUDED.gap").Exec(ctx)
	return sqldb.Failed("recording a catch-up", err)
}

// DeliveryGaps returns the last gap in the alerts of each peer that has one.
func (s Tables) DeliveryGaps(ctx context.Context) (map[federation.SiteID]*federation.DeliveryGap, error) {
	var rows []catchUpRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("gap <> 'null'").Scan(ctx)
	gaps := map[federation.SiteID]*federation.DeliveryGap{}
	for _, r := range rows {
		gaps[r.Peer] = r.Gap.V
	}
	return gaps, sqldb.Failed("reading the gaps of deliveries", err)
}
