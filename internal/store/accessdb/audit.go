package accessdb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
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
	records, _, err := s.FindAudit(ctx, AuditQuery{Before: before, Limit: limit})
	return records, err
}

// auditSearched is the number of records that one search reads at most, because no index has their texts.
const auditSearched = 200_000

// AuditQuery selects audit records.
type AuditQuery struct {
	Before int64 // 0: from the newest record
	Limit  int
	Text   string // in the principal, the address, the action, the target or the activity
	Failed bool
}

// FindAudit returns matching records, newest first. next is the value of Before that continues the search, or 0.
func (s Tables) FindAudit(ctx context.Context, f AuditQuery) (records []access.Record, next int64, err error) {
	older := func() *bun.SelectQuery {
		return s.db.Reader.NewSelect().Model((*sqldb.AuditRow)(nil)).Where("seq < ?", cmp.Or(f.Before, math.MaxInt64)).
			OrderExpr("seq DESC")
	}
	q := older()
	if f.Limit > 0 {
		q = q.Limit(int64(f.Limit) + 1)
	}
	if f.Text != "" || f.Failed {
		err := older().Column("seq").Offset(auditSearched).Limit(1).Scan(ctx, &next)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, 0, sqldb.Failed("reading the audit log", err)
		}
		q = q.Where("seq >= ?", next)
	}
	if f.Text != "" {
		var found []sqldb.Condition
		for _, column := range []string{"who", "name", "source", "action", "target", "verb", "object", "object_ids",
			"details"} {
			found = append(found, sqldb.ContainsWord(q, column, f.Text))
		}
		copies, err := s.copiesOf(ctx, strings.ToLower(f.Text))
		if err != nil {
			return nil, 0, sqldb.Failed("reading the audit log", err)
		}
		for _, id := range copies {
			found = append(found, sqldb.ContainsWord(q, "object_ids", id), sqldb.ContainsWord(q, "target", id))
		}
		found = append(found, bun.SafeQuery("verb || ' ' || object = ?", strings.ToLower(f.Text)))
		q = q.Where("?", sqldb.Or(found...))
	}
	if f.Failed {
		q = q.Where("result >= 400")
	}
	var rows []sqldb.AuditRow
	if err = q.Scan(ctx, &rows); len(rows) > f.Limit && f.Limit > 0 {
		rows, next = rows[:f.Limit], rows[f.Limit-1].Seq
	}
	records = make([]access.Record, len(rows))
	for i, r := range rows {
		records[i] = r.Record()
	}
	return records, next, sqldb.Failed("reading the audit log", err)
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

// copiesOf returns the IDs at this site of the alerts whose ID at their origin ends with a text. The console shows the
// latter, and audit records have the former.
func (s Tables) copiesOf(ctx context.Context, text string) (ids []string, err error) {
	if shortid.IsEnd(text) {
		err = s.db.Reader.NewRaw(`SELECT (SELECT id FROM alerts WHERE origin_site = c.origin_site AND raised_at = c.raised_at
			AND origin_alert_id = c.origin_alert_id LIMIT 1) FROM alerts AS c
			WHERE origin_site IS NOT NULL AND origin_alert_id LIKE ? LIMIT 10`, "%"+text).Scan(ctx, &ids)
	}
	return ids, err
}
