package sourcedb

import (
	"context"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// rejectedRow is a rejected record. The table needs no index, because it has only a few rows per source.
type rejectedRow struct {
	bun.BaseModel `bun:"table:rejected_records,alias:rr"`
	ID            string                                    `bun:"id,pk"`
	Source        string                                    `bun:"source"`
	At            sqldb.Timestamp                           `bun:"at"`
	Body          sqldb.Document[federation.RejectedRecord] `bun:"body"`
}

// addRejected stores the rejected records of a report, and deletes the oldest ones of its source that exceed the limit.
func addRejected(ctx context.Context, tx bun.Tx, r federation.SourceReport) error {
	if len(r.Rejections) == 0 {
		return nil
	}
	rows := make([]rejectedRow, len(r.Rejections))
	for i, rejected := range r.Rejections {
		id := uuid.NewV7()
		rejected.Source, rejected.At = r.Name, sqldb.Stamp(rejected.At).Time
		rows[i] = rejectedRow{ID: id.String(), Source: r.Name, At: sqldb.Stamp(rejected.At)}
		rows[i].Body.V = rejected
	}
	if _, err := tx.NewInsert().Model(&rows).Exec(ctx); err != nil {
		return err
	}
	newest := tx.NewSelect().Model((*rejectedRow)(nil)).Column("id").Where("source = ?", r.Name).
		Order("at DESC", "id DESC").Limit(federation.MaxRejectedRecords)
	_, err := tx.NewDelete().Model((*rejectedRow)(nil)).Where("source = ?", r.Name).Where("id NOT IN (?)", newest).
		Exec(ctx)
	return err
}

// maxListed is the maximum number of records that [Tables.RejectedRecords] returns.
const maxListed = 100

// RejectedRecords returns the rejected records of a source that have not expired at the given time, newest first. An
// empty name selects all sources.
func (s Tables) RejectedRecords(ctx context.Context, source string, at time.Time) ([]federation.RejectedRecord, error) {
	var rows []rejectedRow
	q := s.db.Reader.NewSelect().Model(&rows).Where("at >= ?", sqldb.Stamp(at.Add(-federation.RejectedRecordAge)))
	if source != "" {
		q = q.Where("source = ?", source)
	}
	err := q.Order("at DESC", "id DESC").Limit(maxListed).Scan(ctx)
	all := make([]federation.RejectedRecord, len(rows))
	for i, r := range rows {
		all[i] = r.Body.V
	}
	return all, sqldb.Failed("reading the rejected records", err)
}

// DeleteRejectedRecords deletes up to limit records that were rejected before the given time, and returns their number.
func (s Tables) DeleteRejectedRecords(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting rejected records", func(ctx context.Context, tx bun.Tx) error {
		n, err = sqldb.DeleteSome[rejectedRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("at < ?", sqldb.Stamp(before)).Limit(int64(limit))
		})
		return err
	})
	return n, err
}
