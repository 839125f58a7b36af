package store

import (
	"context"
	"math"
	"strconv"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
)

// auditPage is the number of audit records that [Store.VerifyAudit] reads at once.
const auditPage = 1000

type auditRow struct {
	bun.BaseModel `bun:"table:audit,alias:au"`
	Seq           int64       `bun:"seq,pk"`
	ID            string      `bun:"id"`
	At            timestamp   `bun:"at"`
	Kind          access.Kind `bun:"kind"`
	Who           string      `bun:"who"`
	Name          string      `bun:"name"`
	From          string      `bun:"source"`
	Action        string      `bun:"action"`
	Target        string      `bun:"target"`
	Result        int         `bun:"result"`
	RequestID     string      `bun:"request_id"`
	Prev          string      `bun:"prev"`
	Hash          string      `bun:"hash"`
}

func auditRowOf(r access.Record) auditRow {
	return auditRow{
		Seq: r.Seq, ID: r.ID, At: stamp(r.At), Kind: r.Kind, Who: r.Who, Name: r.Name, From: r.From, Action: r.Action,
		Target: r.Target, Result: r.Result, RequestID: r.RequestID, Prev: r.Prev, Hash: r.Hash,
	}
}

func (r auditRow) record() access.Record {
	return access.Record{Seq: r.Seq, Prev: r.Prev, Hash: r.Hash, Entry: access.Entry{
		ID: r.ID, At: r.At.Time, Kind: r.Kind, Who: r.Who, Name: r.Name, From: r.From, Action: r.Action,
		Target: r.Target, Result: r.Result, RequestID: r.RequestID,
	}}
}

type auditHeadRow struct {
	bun.BaseModel `bun:"table:audit_head,alias:h"`
	One           int    `bun:"one,pk"`
	Seq           int64  `bun:"seq"`
	Hash          string `bun:"hash"`
}

func (r auditHeadRow) head() access.Head { return access.Head{Seq: r.Seq, Hash: r.Hash} }

// AppendAudit appends entries to the audit log in their order. It skips entries whose ID is already in the log. The
// result identifies the last record of the log.
func (s *Store) AppendAudit(ctx context.Context, entries []access.Entry) (head access.Head, err error) {
	err = s.db.write(ctx, "writing the audit log", func(ctx context.Context, tx bun.Tx) error {
		head, err = appendAudit(ctx, tx, entries)
		return err
	})
	return head, err
}

// appendAudit does the same as [Store.AppendAudit] within an existing transaction, so that an action and its audit
// record are committed together. It locks the head of the log. Otherwise two transactions could append to the same
// record, and the hash chain would fork.
func appendAudit(ctx context.Context, tx bun.Tx, entries []access.Entry) (access.Head, error) {
	last := auditHeadRow{One: 1}
	if err := forUpdate(tx.NewSelect().Model(&last).WherePK()).Scan(ctx); err != nil {
		return access.Head{}, err
	}
	head := last.head()
	if len(entries) == 0 {
		return head, nil
	}
	ids := make([]string, len(entries))
	for i, e := range entries {
		ids[i] = e.ID
	}
	var there []string
	if err := tx.NewSelect().Model((*auditRow)(nil)).Column("id").Where("id IN ?", bun.Tuple(ids)).Scan(ctx, &there); err != nil {
		return head, err
	}
	known := map[string]bool{}
	for _, id := range there {
		known[id] = true
	}
	next, rows := chainRecords(head, entries, known)
	if len(rows) == 0 {
		return head, nil
	}
	if err := insertAll(ctx, tx, rows, false, "", nil); err != nil {
		return head, err
	}
	_, err := tx.NewUpdate().Model(headRow(next)).WherePK().Exec(ctx)
	return next, err
}

// chainRecords converts entries to the audit records that continue the log after the given head. It also returns the
// new head. It skips entries whose ID is in known.
func chainRecords(head access.Head, entries []access.Entry, known map[string]bool) (access.Head, []auditRow) {
	var rows []auditRow
	for _, e := range entries {
		if known[e.ID] {
			continue
		}
		known[e.ID] = true
		r := head.After(e)
		head, rows = r.Head(), append(rows, auditRowOf(r))
	}
	return head, rows
}

func headRow(h access.Head) *auditHeadRow { return &auditHeadRow{One: 1, Seq: h.Seq, Hash: h.Hash} }

// lockAudit queues the statement that locks the head of the audit log. The returned head is valid after [pipe.flush].
func lockAudit(p *pipe) *access.Head {
	head := new(access.Head)
	build := func(db bun.IDB) *bun.SelectQuery {
		return forUpdate(db.NewSelect().Model(headRow(access.Head{})).Column("seq", "hash").WherePK())
	}
	p.addFixed("head of the audit log", build, func(scan func(...any) error) error {
		return scan(&head.Seq, &head.Hash)
	})
	return head
}

// appendRecords queues the statements that append new entries to the audit log after head. The transaction must hold
// the lock of [lockAudit].
func appendRecords(p *pipe, head access.Head, entries []access.Entry) error {
	next, rows := chainRecords(head, entries, map[string]bool{})
	records, err := insertStatement(p, rows, "", "", nil)
	p.add(records, statement{
		query: "UPDATE audit_head SET seq = $1, hash = $2 WHERE one = 1", args: []any{next.Seq, next.Hash},
		alone: func(ctx context.Context, tx bun.Tx) error {
			_, err := tx.NewUpdate().Model(headRow(next)).WherePK().Exec(ctx)
			return err
		},
	})
	return err
}

// Audit returns up to limit audit records, newest first. It starts below the given sequence number, or with the newest
// record if that number is 0.
func (s *Store) Audit(ctx context.Context, before int64, limit int) ([]access.Record, error) {
	if before == 0 {
		before = math.MaxInt64
	}
	var rows []auditRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("seq < ?", before).OrderExpr("seq DESC").Limit(int64(limit)).Scan(ctx); err != nil {
		return nil, failed("reading the audit log", err)
	}
	records := make([]access.Record, len(rows))
	for i, r := range rows {
		records[i] = r.record()
	}
	return records, nil
}

// AuditHead returns the head of the audit log, which identifies the last record. It is zero if the log is empty.
func (s *Store) AuditHead(ctx context.Context) (access.Head, error) {
	last := auditHeadRow{One: 1}
	err := s.db.reader.NewSelect().Model(&last).WherePK().Scan(ctx)
	return last.head(), failed("reading the head of the audit log", err)
}

// VerifyAudit checks the whole audit log. The parameter noted is a head that was saved earlier, or nil. If it is set,
// VerifyAudit also checks that the log still contains the record that it identifies.
func (s *Store) VerifyAudit(ctx context.Context, noted *access.Head) (v access.Verification, err error) {
	err = s.db.read(ctx, "checking the audit log", func(ctx context.Context, tx bun.Tx) error {
		v = access.Verification{}
		for {
			var rows []auditRow
			if err := tx.NewSelect().Model(&rows).Where("seq > ?", v.Head.Seq).OrderExpr("seq").Limit(auditPage).Scan(ctx); err != nil {
				return err
			}
			for _, row := range rows {
				r := row.record()
				if why := r.Follows(v.Head); why != "" {
					v.Broken = &access.Break{Seq: r.Seq, ID: r.ID, Reason: why}
					return nil
				}
				if noted != nil && r.Seq == noted.Seq && r.Hash != noted.Hash {
					v.Broken = &access.Break{Seq: r.Seq, ID: r.ID, Reason: "it differs from the record that was noted earlier: the log up to here was rewritten"}
					return nil
				}
				v.Head, v.Records = r.Head(), r.Seq
			}
			if len(rows) < auditPage {
				break
			}
		}
		last := auditHeadRow{One: 1}
		if err := tx.NewSelect().Model(&last).WherePK().Scan(ctx); err != nil {
			return err
		}
		switch {
		case last.head() != v.Head:
			v.Broken = &access.Break{Seq: v.Head.Seq + 1, Reason: "the log ends before its head, record " + strconv.FormatInt(last.Seq, 10)}
		case noted != nil && noted.Seq > v.Head.Seq:
			v.Broken = &access.Break{Seq: v.Head.Seq + 1, Reason: "the log ends before the record that was noted, " + strconv.FormatInt(noted.Seq, 10)}
		}
		return nil
	})
	return v, err
}
