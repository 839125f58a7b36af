package accessdb

import (
	"context"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
)

// deleteAction is the action of the record that proves a deletion. Its target is the last deleted record as SEQ:HASH.
const deleteAction = "delete expired audit records"

func headText(h access.Head) string { return fmt.Sprintf("%d:%s", h.Seq, h.Hash) }

// DeleteAudit deletes up to limit records at the start of the audit log that are older than the given time. It appends
// a record that names the last of them, from which [Tables.VerifyAudit] follows the chain. It stops at a broken record,
// so that a deletion hides no change.
func (s Tables) DeleteAudit(ctx context.Context, before, at time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old audit records", func(ctx context.Context, tx bun.Tx) error {
		if _, err := sqldb.AppendAudit(ctx, tx, nil); err != nil { // takes the lock
			return err
		}
		var rows []sqldb.AuditRow
		if err := tx.NewSelect().Model(&rows).Order("seq").Limit(int64(limit)).Scan(ctx); err != nil {
			return err
		}
		if i := slices.IndexFunc(rows, func(r sqldb.AuditRow) bool { return !r.At.Before(before) }); i >= 0 {
			rows = rows[:i]
		}
		if n = len(rows); n == 0 {
			return nil
		}
		last, err := auditStart(ctx, tx)
		if err != nil {
			return err
		}
		for _, r := range rows {
			if why := r.Record().Follows(last); why != "" {
				return fmt.Errorf("the audit log is broken at record %d: %s", r.Seq, why)
			}
			last = r.Record().Head()
		}
		if err := sqldb.DeleteAudit(ctx, tx, last.Seq); err != nil {
			return err
		}
		_, err = sqldb.AppendAudit(ctx, tx, []access.Entry{{
			ID: uuid.New().String(), At: at, Kind: access.KindCommand, Who: "retention", Name: "retention",
			Action: deleteAction, Target: headText(last), Result: 200,
			Activity: activity.DeleteAuditRecords.Of(fmt.Sprintf("%d to %d", rows[0].Seq, last.Seq)),
		}})
		return err
	})
	return n, err
}

// AuditStart returns the last record that retention has deleted, or the zero value if the log names none.
func (s Tables) AuditStart(ctx context.Context) (access.Head, error) {
	start, err := auditStart(ctx, s.db.Reader)
	return start, sqldb.Failed("reading the start of the audit log", err)
}

func auditStart(ctx context.Context, tx bun.IDB) (access.Head, error) {
	var first, proof []sqldb.AuditRow
	if err := tx.NewSelect().Model(&first).Where("seq > 0").Order("seq").Limit(1).Scan(ctx); err != nil ||
		len(first) == 0 || first[0].Seq == 1 {
		return access.Head{}, err
	}
	start := access.Head{Seq: first[0].Seq - 1, Hash: first[0].Prev}
	// After a restore, which brings deleted records back, the proof need not be the newest one.
	err := tx.NewSelect().Model(&proof).Where("action = ? AND target = ?", deleteAction, headText(start)).
		Order("seq DESC").Limit(1).Scan(ctx)
	if err != nil || len(proof) == 0 {
		return access.Head{}, err
	}
	return start, nil
}
