package accessdb

import (
	"context"
	"math"
	"strconv"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// auditPage is the number of audit records that [Tables.VerifyAudit] reads at once.
const auditPage = 1000

// AppendAudit appends entries to the audit log in their order. It skips entries whose ID is already in the log. The
// result identifies the last record of the log.
func (s Tables) AppendAudit(ctx context.Context, entries []access.Entry) (head access.Head, err error) {
	err = s.db.Write(ctx, "writing the audit log", func(ctx context.Context, tx bun.Tx) error {
		head, err = sqldb.AppendAudit(ctx, tx, entries)
		return err
	})
	return head, err
}

// Audit returns up to limit audit records, newest first. It starts below the given sequence number, or with the newest
// record if that number is 0.
func (s Tables) Audit(ctx context.Context, before int64, limit int) ([]access.Record, error) {
	if before == 0 {
		before = math.MaxInt64
	}
	var rows []sqldb.AuditRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("seq < ?", before).OrderExpr("seq DESC").Limit(int64(limit)).
		Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the audit log", err)
	}
	records := make([]access.Record, len(rows))
	for i, r := range rows {
		records[i] = r.Record()
	}
	return records, nil
}

// AuditHead returns the head of the audit log, which identifies the last record. It is zero if the log is empty.
func (s Tables) AuditHead(ctx context.Context) (access.Head, error) {
	last := sqldb.AuditHeadRow{One: 1}
	err := s.db.Reader.NewSelect().Model(&last).WherePK().Scan(ctx)
	return last.Head(), sqldb.Failed("reading the head of the audit log", err)
}

// VerifyAudit checks the whole audit log. The parameter noted is a head that was saved earlier, or nil. If it is set,
// VerifyAudit also checks that the log still contains the record that it identifies.
func (s Tables) VerifyAudit(ctx context.Context, noted *access.Head) (v access.Verification, err error) {
	err = s.db.Read(ctx, "checking the audit log", func(ctx context.Context, tx bun.Tx) error {
		start, err := auditStart(ctx, tx)
		if err != nil {
			return err
		}
		v = access.Verification{Head: start, Deleted: start.Seq}
		if noted != nil && noted.Seq <= start.Seq && *noted != start && start.Seq > 0 {
			v.Broken = &access.Break{
				Seq: noted.Seq, Reason: "the record that was noted is deleted, because of RETENTION_AUDIT_DAYS: use a later one",
			}
			return nil
		}
		for {
			var rows []sqldb.AuditRow
			if err := tx.NewSelect().Model(&rows).Where("seq > ?", v.Head.Seq).OrderExpr("seq").Limit(auditPage).
				Scan(ctx); err != nil {
				return err
			}
			for _, row := range rows {
				r := row.Record()
				if why := r.Follows(v.Head); why != "" {
					v.Broken = &access.Break{Seq: r.Seq, ID: r.ID, Reason: why}
					return nil
				}
				if noted != nil && r.Seq == noted.Seq && r.Hash != noted.Hash {
					v.Broken = &access.Break{
						Seq: r.Seq, ID: r.ID,
						Reason: "it differs from the record that was noted earlier: the log up to here was rewritten",
					}
					return nil
				}
				v.Head, v.Records = r.Head(), r.Seq-start.Seq
			}
			if len(rows) < auditPage {
				break
			}
		}
		last := sqldb.AuditHeadRow{One: 1}
		if err := tx.NewSelect().Model(&last).WherePK().Scan(ctx); err != nil {
			return err
		}
		switch {
		case last.Head() != v.Head:
			v.Broken = &access.Break{
				Seq: v.Head.Seq + 1, Reason: "the log ends before its head, record " + strconv.FormatInt(last.Seq, 10),
			}
		case noted != nil && noted.Seq > v.Head.Seq:
			v.Broken = &access.Break{
				Seq: v.Head.Seq + 1, Reason: "the log ends before the record that was noted, " + strconv.FormatInt(noted.Seq, 10),
			}
		}
		return nil
	})
	return v, err
}
