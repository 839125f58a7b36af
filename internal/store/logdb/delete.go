package logdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SetStrayAt sets from when an entry is useless. With the zero time, the entry stays as long as its alert or case.
func SetStrayAt(ctx context.Context, tx bun.Tx, id string, at time.Time) error {
	_, err := tx.NewUpdate().Model(&Row{ID: id, StrayAt: sqldb.Stamp(at)}).Column("stray_at").WherePK().Exec(ctx)
	return err
}

// MarkReplaced makes all entries of a timeline useless from the given time on, except for the one with the ID newest.
func MarkReplaced(ctx context.Context, tx bun.IDB, about, newest string, at time.Time) error {
	_, err := tx.NewUpdate().Model((*Row)(nil)).Set("stray_at = ?", sqldb.Stamp(at)).Where("about_id = ?", about).
		Where("about = ?", about).Where("stray_at IS NULL").Where("id <> ?", newest).Exec(ctx)
	return err
}

// Delete deletes one entry.
func Delete(ctx context.Context, tx bun.Tx, id string) error {
	_, err := tx.NewDelete().Model(&Row{ID: id}).WherePK().Exec(ctx)
	return err
}

// DeleteAboutCases deletes all entries about the cases with the given IDs.
func DeleteAboutCases(ctx context.Context, tx bun.Tx, ids []string) error {
	abouts := make([]string, len(ids))
	for i, id := range ids {
		abouts[i] = federation.AboutCase(id)
	}
	_, err := tx.NewDelete().Model((*Row)(nil)).Where("about_id IN ?", bun.Tuple(abouts)).Exec(ctx)
	return err
}

// DeleteAboutAlerts deletes all entries about the alerts with the given IDs. The alerts must still exist.
func DeleteAboutAlerts(ctx context.Context, tx bun.Tx, ids []string) error {
	about := tx.NewSelect().Model((*alertdb.Row)(nil)).
		ColumnExpr("COALESCE(origin_site, ''), COALESCE(origin_alert_id, id)").Where("id IN ?", bun.Tuple(ids))
	isAbout := bun.SafeQuery("(about_site, about_id) IN (?)", about)
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*OfferRow)(nil)).Where("entry_id IN (SELECT id FROM site_log WHERE ?)", isAbout),
		tx.NewDelete().Model((*Row)(nil)).Where("?", isAbout),
	)
	return err
}

// StrayTime returns the value of stray_at for an entry that belongs to no stored alert: the end of its last indicator,
// or the present time. A policy has none until a newer one replaces it.
func StrayTime(e federation.Entry, at time.Time) sqldb.Timestamp {
	if e.Kind == federation.EntryPolicy {
		return sqldb.Timestamp{}
	}
	last := indicator.ReadRecall(e).Until
	for _, i := range e.Indicators() {
		if i.Until.After(last) {
			last = i.Until
		}
	}
	if last.IsZero() {
		return sqldb.Stamp(at)
	}
	return sqldb.Stamp(last)
}

// ClearStray records that the entries with the given IDs are not stray.
func ClearStray(ctx context.Context, tx bun.IDB, ids []string) error {
	_, err := tx.NewUpdate().Model((*Row)(nil)).Set("stray_at = NULL").Where("?", sqldb.In("id", ids)).Exec(ctx)
	return err
}
