package deliverydb

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// deletedRow is the key of a shared alert of this site that retention has deleted.
type deletedRow struct {
	bun.BaseModel `bun:"table:deleted_alerts,alias:da"`
	ID            string `bun:"id,pk"`
}

// deletedColumns are the columns of deleted_alerts. They have the names that they have in the table alerts.
const deletedColumns = "id, version, status, tlp, shared_severity, source, created_at, updated_at"

const stateColumns = deletedColumns + ", retracted_at, muted_by, tracking"

// RememberDeleted stores which of some alerts a peer may have, before retention deletes them. A retracted or muted one
// counts as resolved.
func RememberDeleted(ctx context.Context, tx bun.IDB, ids []string) error {
	isShared, err := outboxdb.SharedAmong(ctx, tx, ids)
	if err != nil || len(isShared) == 0 {
		return err
	}
	_, err = tx.NewRaw("INSERT INTO deleted_alerts ("+deletedColumns+") SELECT id, version, "+
		"CASE WHEN status = ?0 THEN status ELSE ?1 END, CASE WHEN retracted_at IS NULL THEN tlp ELSE 'red' END, "+
		"shared_severity, source, created_at, updated_at FROM alerts "+
		"WHERE ?2 "+sqldb.SkipExisting, federation.FalsePositive, federation.Resolved,
		sqldb.In("id", slices.Collect(maps.Keys(isShared)))).Exec(ctx)
	return err
}

// IsDeleted reports whether [RememberDeleted] has stored a local alert.
func IsDeleted(ctx context.Context, tx bun.IDB, id string) (bool, error) {
	return tx.NewSelect().Model(&deletedRow{ID: id}).WherePK().Exists(ctx)
}

// changesWindow is the factor by which [Tables.OldChanges] examines more alerts than it returns.
const changesWindow = 20

// OldChanges calls f for the first local alerts that were raised before a time and last changed in a span, and returns
// where the span continues, or nil. The alerts have only their state and the fields that a gate checks.
func (s Tables) OldChanges(ctx context.Context, raisedBefore time.Time, changed federation.Span,
	f func(a federation.Alert, isDeleted bool)) (next *federation.Mark, err error) {
	limit := s.db.SearchLimits.Step
	markOf := func(r alertdb.Row) *federation.Mark { return &federation.Mark{At: r.UpdatedAt.Time, ID: r.ID} }
	var window, stored, deleted []alertdb.Row
	err = s.db.Read(ctx, "reading the changes of old alerts", func(ctx context.Context, tx bun.Tx) error {
		isOld := bun.SafeQuery("(shared_severity <> '' AND created_at < ?) IS TRUE", sqldb.Stamp(raisedBefore))
		for _, part := range []struct {
			q     *bun.SelectQuery
			rows  *[]alertdb.Row
			limit int
		}{
			{tx.NewSelect().Table("alerts").Column("id", "updated_at").Offset(int64(changesWindow * limit)), &window, 1},
			{tx.NewSelect().Table("alerts").ColumnExpr(stateColumns).
				Where("?", isOld), &stored, limit},
			{tx.NewSelect().Table("deleted_alerts").ColumnExpr(deletedColumns), &deleted, limit},
		} {
			span := changed
			if next != nil { // each part can end the page earlier
				span.Until = next.At.Add(time.Microsecond)
				part.q.Where("(updated_at, id) <= (?, ?)", sqldb.Stamp(next.At), next.ID)
			}
			if err := inSpan(part.q, "updated_at", "id", span, part.limit).Scan(ctx, part.rows); err != nil {
				return err
			}
			if len(*part.rows) == part.limit {
				next = markOf((*part.rows)[part.limit-1])
			}
		}
		return nil
	})
	for i, r := range slices.Concat(stored, deleted) {
		if next == nil || markOf(r).Compare(*next) <= 0 {
			f(r.Alert(), i >= len(stored))
		}
	}
	return next, err
}

// LocalStates is [Tables.OldChanges] for the alerts with the given IDs.
func (s Tables) LocalStates(ctx context.Context, ids []string, f func(a federation.Alert, isDeleted bool)) error {
	var stored, deleted []alertdb.Row
	err := s.db.Read(ctx, "reading the states of alerts", func(ctx context.Context, tx bun.Tx) error {
		return errors.Join(
			tx.NewSelect().Table("alerts").ColumnExpr(stateColumns).Where("?", sqldb.In("id", ids)).
				Where("(origin_site IS NULL) IS TRUE").Scan(ctx, &stored),
			tx.NewSelect().Table("deleted_alerts").ColumnExpr(deletedColumns).Where("?", sqldb.In("id", ids)).
				Scan(ctx, &deleted))
	})
	for i, r := range slices.Concat(stored, deleted) {
		f(r.Alert(), i >= len(stored))
	}
	return err
}

// SettleDeleted stores that an origin has closed and then deleted an alert, unless the copy here has ended already.
func (s Tables) SettleDeleted(ctx context.Context, own, origin federation.SiteID, id string,
	status federation.AlertStatus, at time.Time) error {
	return s.db.Piped(ctx, "settling an alert of "+string(origin), func(ctx context.Context, p *sqldb.Pipe) error {
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		rows, err := alertdb.LockRows(ctx, tx, "dedup_hash", []string{federation.ReplayHash(origin, id)})
		if err != nil || len(rows) == 0 || !assignment.IsOpenAtOrigin(rows[0].Alert()) {
			return err
		}
		a := rows[0].Alert()
		a.UpdatedAt = sqldb.Stamp(at).Time
		a.Origin.Status, a.Origin.UpdatedAt = status, a.UpdatedAt
		if err := alertdb.Replace(ctx, tx, p, at, alertdb.Change{Was: rows[0], Now: a}); err != nil {
			return err
		}
		event := federation.Event{Kind: federation.AlertUpdated, At: a.UpdatedAt, Alert: &a}
		return outboxdb.Add(p, outboxdb.Rows(ctx, at, outboxdb.StatusMessages(own, []federation.Event{event})))
	})
}
