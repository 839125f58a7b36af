package alertdb

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Lock locks and returns the row of an alert. The error is NotFound if it does not exist.
func Lock(ctx context.Context, tx bun.IDB, id string) (Row, error) {
	row := Row{ID: id}
	err := sqldb.ForUpdate(tx.NewSelect().Model(&row).WherePK()).Scan(ctx)
	return row, NameIfMissing(err, id)
}

// LockRows locks and returns the alerts that have one of the values in a unique column.
func LockRows(ctx context.Context, tx bun.IDB, column string, values []string) (rows []Row, err error) {
	q := tx.NewSelect().Model(&rows).Where("?", sqldb.In(column, values))
	if tx.Dialect().Name() == dialect.PG {
		q = q.Order("id") // one order of the locks prevents deadlocks
	}
	err = sqldb.ForUpdate(q).Scan(ctx)
	return rows, err
}

// Change is a locked alert and its new state.
type Change struct {
	Was Row
	Now federation.Alert
}

// stateColumns are the columns that a new status changes, at the origin or at a peer. SQLite rewrites each index with
// a column that a statement sets, even if the value is the same.
var stateColumns = []string{
	"version", "status", "updated_at", "closed_at", "tracking", "share_at", "attention_at", "origin_status",
	"origin_updated_at",
}

// hasContentOf reports whether r and o differ only in the [stateColumns].
func (r Row) hasContentOf(o Row) bool {
	r.Version, r.Status, r.UpdatedAt, r.ClosedAt, r.Tracking = o.Version, o.Status, o.UpdatedAt, o.ClosedAt, o.Tracking
	r.ShareAt, r.AttentionAt, r.OriginStatus = o.ShareAt, o.AttentionAt, o.OriginStatus
	r.OriginUpdatedAt, r.Rule = o.OriginUpdatedAt, o.Rule // the rule follows from the title
	return reflect.DeepEqual(r, o)
}

// KeepsContent reports whether the change is only one of the status, here or at the origin.
func (c Change) KeepsContent() bool { return c.Was.hasContentOf(RowOf(c.Now)) }

// Replace writes new states of alerts with their search marks and assets. Some statements wait for the next flush of p.
// The parameter tx is the result of the last one.
func Replace(ctx context.Context, tx bun.IDB, p *sqldb.Pipe, at time.Time, changes ...Change) error {
	var withSameContent []Row
	for _, c := range changes {
		row := RowOf(c.Now)
		if len(changes) > 1 && c.Was.hasContentOf(row) {
			withSameContent = append(withSameContent, row)
			continue
		}
		if err := sqldb.Update(ctx, tx, &row); err != nil {
			return err
		}
		if err := cmp.Or(remark(p, c.Was, row, nil), updateAssets(p, c.Was.Alert(), c.Now, at)); err != nil {
			return err
		}
	}
	return sqldb.AddUpdate(p, withSameContent, stateColumns...)
}

// SaveStatus writes the columns that a change of the status changes at a locked alert.
func SaveStatus(ctx context.Context, tx bun.IDB, a federation.Alert) error {
	row := RowOf(a)
	_, err := tx.NewUpdate().Model(&row).
		Column("status", "closed_at", "updated_at", "tracking", "attention_at", "share_at").WherePK().Exec(ctx)
	return err
}

// SaveMuted queues the statement that writes the columns that [federation.Alert.Mute] and [federation.Alert.Unmute]
// change.
func SaveMuted(p *sqldb.Pipe, rows []Row) error {
	return sqldb.AddUpdate(p, rows,
		"muted_by", "match_key", "shared_severity", "share_at", "updated_at", "tracking", "attention_at")
}

// SaveVersions queues the statement that writes the columns that [federation.Alert.NextVersion] changes.
func SaveVersions(p *sqldb.Pipe, rows []Row) error {
	return sqldb.AddUpdate(p, rows, "version", "shared_severity", "tracking", "share_at")
}

// SetRules derives [Row.Rule] for those of the alerts that are not locked, and returns their number.
func SetRules(ctx context.Context, tx bun.Tx, ids []string) (int, error) {
	var rows []Row
	q := tx.NewSelect().Model(&rows).Column("id", "title").Where("?", sqldb.In("id", ids))
	if err := sqldb.ForUpdateSkipping(q).Scan(ctx); err != nil {
		return 0, err
	}
	for i, r := range rows {
		rows[i].Rule = rulename.Key(r.Title)
	}
	return len(rows), sqldb.UpdateAll(ctx, tx, rows, "rule")
}

// Delete deletes alerts with their search marks, records and assets.
func Delete(ctx context.Context, tx bun.Tx, ids []string) error {
	if err := unmark(ctx, tx, ids...); err != nil {
		return err
	}
	in := bun.Tuple(ids)
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*OccurrenceRow)(nil)).Where("alert_id IN ?", in),
		tx.NewDelete().Model((*AssetRow)(nil)).Where("alert_id IN ?", in),
		tx.NewDelete().Model((*Row)(nil)).Where("id IN ?", in),
	)
	return err
}

// LockAll locks the alerts with the given IDs and returns them in this order.
func LockAll(ctx context.Context, tx bun.Tx, ids []string) ([]federation.Alert, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var rows []Row
	q := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).Order("id")
	if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
		return nil, err
	}
	alerts := make([]federation.Alert, len(ids))
	for i, id := range ids {
		at := slices.IndexFunc(rows, func(r Row) bool { return r.ID == id })
		if at < 0 {
			return nil, fault.New(fault.NotFound, "alert %q not found at this site", id)
		}
		alerts[i] = rows[at].Alert()
	}
	return alerts, nil
}

// InsertRecovered stores an alert that this site has lost. It also stores the data by which the site recognises further
// records of the alert. Of the earlier records it can restore only the first, because peers do not have the others.
func InsertRecovered(p *sqldb.Pipe, r federation.Record, at time.Time) error {
	a := RowOf(r.Alert)
	if err := sqldb.AddInsert(p, []Row{a}, ""); err != nil {
		return err
	}
	if err := mark(p, a); err != nil {
		return err
	}
	if r.ID != "" {
		if err := sqldb.AddInsert(p, []FindingRow{findingRowOf(r.RecoveredFinding(at))}, sqldb.SkipExisting); err != nil {
			return err
		}
	}
	if a.Occurrences <= 1 { // such an alert has no rows about its records
		return nil
	}
	var assets []AssetRow
	for _, asset := range sqldb.Distinct(a.AffectedAssets) {
		assets = append(assets, AssetRow{AlertID: a.ID, Asset: asset, FirstSeenAt: a.FirstSeenAt, LastSeenAt: a.LastSeenAt})
	}
	if err := sqldb.AddInsert(p, assets, sqldb.SkipExisting); err != nil {
		return err
	}
	first := OccurrenceRow{
		AlertID: a.ID, Slot: 1, Number: 1, At: a.FirstSeenAt, Assets: a.AffectedAssets, RawLog: a.RawLog,
	}
	return sqldb.AddInsert(p, []OccurrenceRow{first}, sqldb.SkipExisting)
}

// SaveErased writes a locked alert after [federation.Alert.Erase], and erases the same content in its records, assets
// and search marks.
func SaveErased(ctx context.Context, tx bun.IDB, a federation.Alert) error {
	row := RowOf(a)
	if err := sqldb.Update(ctx, tx, &row); err != nil {
		return err
	}
	if a.Erased == federation.EraseRawLog {
		_, err := tx.NewUpdate().Model((*OccurrenceRow)(nil)).Set("raw_log = ''").Where("alert_id = ?", a.ID).Exec(ctx)
		return err
	}
	if err := unmark(ctx, tx, a.ID); err != nil {
		return err
	}
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*OccurrenceRow)(nil)).Where("alert_id = ?", a.ID),
		tx.NewDelete().Model((*AssetRow)(nil)).Where("alert_id = ?", a.ID),
	)
	return err
}

// IsExcluded selects the alerts that have the mark of [Tables.MarkExcluded].
func IsExcluded() sqldb.Condition { return bun.SafeQuery("tracking LIKE ?", `%"excluded_at"%`) }

// IsBackfilled selects the alerts with [federation.Origin.IsBackfilled].
func IsBackfilled() sqldb.Condition { return bun.SafeQuery("a.tracking LIKE ?", `%"backfilled":true%`) }

// MarkExcluded stores that an origin sends no further versions of the alerts with the given IDs there. It writes only
// those that lack this mark. The next version of an alert removes it.
func (s Tables) MarkExcluded(ctx context.Context, origin federation.SiteID, ids []string, at time.Time) error {
	return s.setExcluded(ctx, origin, ids, bun.SafeQuery("NOT (?)", IsExcluded()), &at)
}

// UnmarkExcluded undoes [Tables.MarkExcluded].
func (s Tables) UnmarkExcluded(ctx context.Context, origin federation.SiteID, ids []string) error {
	return s.setExcluded(ctx, origin, ids, IsExcluded(), nil)
}

func (s Tables) setExcluded(ctx context.Context, origin federation.SiteID, ids []string, differs sqldb.Condition,
	at *time.Time) error {
	if len(ids) == 0 {
		return nil
	}
	hashes := make([]string, len(ids))
	for i, id := range ids {
		hashes[i] = federation.ReplayHash(origin, id)
	}
	return s.db.Write(ctx, "marking excluded alerts of "+string(origin), func(ctx context.Context, tx bun.Tx) error {
		var rows []Row
		q := tx.NewSelect().Model(&rows).Column("id", "tracking").Where("dedup_hash IN ?", bun.Tuple(hashes)).
			Where("?", differs).Order("origin_alert_id")
		if err := sqldb.ForUpdateSkipping(q).Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			r.Tracking.V.ExcludedAt = at
			if _, err := tx.NewUpdate().Model(&r).Column("tracking").WherePK().Exec(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
