package sqldb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/access"
)

// AuditRow is a stored record of the audit log.
type AuditRow struct {
	bun.BaseModel `bun:"table:audit,alias:au"`
	Seq           int64       `bun:"seq,pk"`
	ID            string      `bun:"id"`
	At            Timestamp   `bun:"at"`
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
	Verb          string      `bun:"verb"`
	Object        string      `bun:"object"`
	ObjectIDs     string      `bun:"object_ids"`
	Details       string      `bun:"details"`
}

func auditRowOf(r access.Record) AuditRow {
	return AuditRow{
		Seq: r.Seq, ID: r.ID, At: Stamp(r.At), Kind: r.Kind, Who: r.Who, Name: r.Name, From: r.From, Action: r.Action,
		Target: r.Target, Result: r.Result, RequestID: r.RequestID, Prev: r.Prev, Hash: r.Hash,
		Verb: r.Verb, Object: r.Object, ObjectIDs: r.ObjectIDs, Details: r.Details,
	}
}

// Record returns the record that the row stores.
func (r AuditRow) Record() access.Record {
	return access.Record{Seq: r.Seq, Prev: r.Prev, Hash: r.Hash, Entry: access.Entry{
		ID: r.ID, At: r.At.Time, Kind: r.Kind, Who: r.Who, Name: r.Name, From: r.From, Action: r.Action,
		Target: r.Target, Result: r.Result, RequestID: r.RequestID,
		Activity: access.Activity{Verb: r.Verb, Object: r.Object, ObjectIDs: r.ObjectIDs, Details: r.Details},
	}}
}

// AuditHeadRow identifies the last record of the audit log. The table has one row.
type AuditHeadRow struct {
	bun.BaseModel `bun:"table:audit_head,alias:h"`
	One           int    `bun:"one,pk"`
	Seq           int64  `bun:"seq"`
	Hash          string `bun:"hash"`
}

// Head returns the head that the row stores.
func (r AuditHeadRow) Head() access.Head { return access.Head{Seq: r.Seq, Hash: r.Hash} }

// AppendAudit does the same as [accessdb.Tables.AppendAudit] within an existing transaction, so that an action and its
// audit record are committed together. It locks the head of the log. Otherwise two transactions could append to the
// same record, and the hash chain would fork.
func AppendAudit(ctx context.Context, tx bun.Tx, entries []access.Entry) (access.Head, error) {
	last := AuditHeadRow{One: 1}
	if err := ForUpdate(tx.NewSelect().Model(&last).WherePK()).Scan(ctx); err != nil {
		return access.Head{}, err
	}
	head := last.Head()
	if len(entries) == 0 {
		return head, nil
	}
	ids := make([]Condition, len(entries))
	for i, e := range entries {
		ids[i] = bun.SafeQuery("id >= ? AND id < ?", e.ID, recordIDLimit(e.ID))
	}
	var there []AuditRow
	if err := tx.NewSelect().Model(&there).Column("id").Where("?", Or(ids...)).Scan(ctx); err != nil {
		return head, err
	}
	known := map[string]bool{}
	for _, row := range there {
		known[row.Record().EntryID()] = true
	}
	next, rows := chainRecords(head, entries, known)
	if len(rows) == 0 {
		return head, nil
	}
	if err := InsertAll(ctx, tx, rows, false, "", nil); err != nil {
		return head, err
	}
	_, err := tx.NewUpdate().Model(headRowOf(next)).WherePK().Exec(ctx)
	return next, err
}

// recordIDLimit returns a text that sorts directly after each ID that the record of an entry can have: the ID of the
// entry, or that ID with a full stop and a digest.
func recordIDLimit(entryID string) string { return entryID + "/" }

// chainRecords converts entries to the audit records that continue the log after the given head. It also returns the
// new head. It skips entries whose ID is in known.
func chainRecords(head access.Head, entries []access.Entry, known map[string]bool) (access.Head, []AuditRow) {
	var rows []AuditRow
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

func headRowOf(h access.Head) *AuditHeadRow { return &AuditHeadRow{One: 1, Seq: h.Seq, Hash: h.Hash} }

// LockAudit queues the statement that locks the head of the audit log. The returned head is valid after [Pipe.Flush].
func LockAudit(p *Pipe) *access.Head {
	head := new(access.Head)
	build := func(db bun.IDB) *bun.SelectQuery {
		return ForUpdate(db.NewSelect().Model(headRowOf(access.Head{})).Column("seq", "hash").WherePK())
	}
	p.AddFixed("head of the audit log", build, func(scan func(...any) error) error {
		return scan(&head.Seq, &head.Hash)
	})
	return head
}

// AppendRecords queues the statements that append new entries to the audit log after head. The transaction must hold
// the lock of [LockAudit].
func AppendRecords(p *Pipe, head access.Head, entries []access.Entry) error {
	next, rows := chainRecords(head, entries, map[string]bool{})
	records, err := InsertStatement(p, rows, "", "", nil)
	p.Add(records, Statement{
		Query: "UPDATE audit_head SET seq = $1, hash = $2 WHERE one = 1", Args: []any{next.Seq, next.Hash},
		Alone: func(ctx context.Context, tx bun.Tx) error {
			_, err := tx.NewUpdate().Model(headRowOf(next)).WherePK().Exec(ctx)
			return err
		},
	})
	return err
}

// DeleteAudit deletes the records of the audit log up to a sequence number.
func DeleteAudit(ctx context.Context, tx bun.Tx, upto int64) error {
	_, err := tx.NewDelete().Model((*AuditRow)(nil)).Where("seq <= ?", upto).Exec(ctx)
	return err
}
