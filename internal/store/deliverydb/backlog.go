package deliverydb

import (
	"context"
	"strconv"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type dropRow struct {
	bun.BaseModel `bun:"table:backlog_drops,alias:d"`
	Severity      federation.Severity `bun:"severity,pk"`
	Dropped       int64               `bun:"dropped"`
	DroppedAt     sqldb.Timestamp     `bun:"dropped_at"`
}

// RecordDrop records that n alerts of a severity were dropped from the backlog. It also adds an event to the outbox.
func (s Tables) RecordDrop(ctx context.Context, own federation.SiteID, severity federation.Severity, n int,
	at time.Time) error {
	return s.db.Write(ctx, "counting dropped alerts", func(ctx context.Context, tx bun.Tx) error {
		row := dropRow{Severity: severity, Dropped: int64(n), DroppedAt: sqldb.Stamp(at)}
		_, err := tx.NewInsert().Model(&row).On("CONFLICT (severity) DO UPDATE").
			Set("dropped = d.dropped + EXCLUDED.dropped").Set("dropped_at = EXCLUDED.dropped_at").Returning("dropped").Exec(ctx)
		if err != nil {
			return err
		}
		drop := federation.BacklogDrop{Severity: severity, Dropped: n, Total: int(row.Dropped)}
		e := federation.Event{Kind: federation.BacklogDropped, At: sqldb.Stamp(at).Time, Dropped: &drop}
		return outboxdb.Enqueue(ctx, tx, at, outboxdb.EventMessage(own, e, string(severity), strconv.Itoa(drop.Total)))
	})
}

// BacklogDrops returns how many alerts have been dropped from the backlog since the site was set up, by severity. It
// also returns the time of the last drop, or nil.
func (s Tables) BacklogDrops(ctx context.Context) (dropped map[federation.Severity]int, last *time.Time, err error) {
	var rows []dropRow
	if err := s.db.Reader.NewSelect().Model(&rows).Order("dropped_at").Scan(ctx); err != nil {
		return nil, nil, sqldb.Failed("reading the number of dropped alerts", err)
	}
	dropped = map[federation.Severity]int{}
	for _, r := range rows {
		dropped[r.Severity], last = int(r.Dropped), r.DroppedAt.Pointer()
	}
	return dropped, last, nil
}
