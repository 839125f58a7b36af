package outboxdb

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/schema"

	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Outgoing is a message to publish.
type Outgoing struct {
	Subject string `json:"subject"`
	// MsgID is the same for each attempt to publish the message, so that the stream drops a message that it already
	// has.
	MsgID    string `json:"msg_id"`
	Priority int    `json:"priority"` // messages with the highest priority are published first
	// AlertID and Version identify the alert that the message shares with the peers. They are empty in an event.
	AlertID string `json:"alert_id,omitempty"`
	Version int    `json:"version,omitempty"`
	// Peer is the only peer that gets the message. If it is empty, all peers get the message.
	Peer federation.SiteID `json:"peer,omitempty"`
	// Withdraws means that older versions of the alert are deleted from the stream before the message is published,
	// because the alert may no longer leave this site. If the message has no subject, nothing is published after the
	// deletion.
	Withdraws bool   `json:"withdraws,omitempty"`
	Payload   []byte `json:"payload,omitempty"`
	// Proof is the signature of the origin if this site forwards the message for another site. Otherwise it is nil.
	Proof *federation.Proof `json:"proof,omitempty"`
	// Trace is the trace context of the request that caused the message; see package tracing. If it is empty, the
	// outbox uses the trace context of ctx.
	Trace string `json:"trace,omitempty"`
}

// Queued is a message in the outbox.
type Queued struct {
	ID int64 `json:"id"`
	Outgoing
	QueuedAt time.Time `json:"queued_at"`
}

// Row is a stored message that waits to be published.
type Row struct {
	bun.BaseModel `bun:"table:outbox,alias:o"`
	ID            int64             `bun:"id,pk,autoincrement"`
	Subject       string            `bun:"subject"`
	MsgID         string            `bun:"msg_id"`
	Priority      int               `bun:"priority"`
	AlertID       string            `bun:"alert_id"`
	Version       int               `bun:"version"`
	Peer          federation.SiteID `bun:"peer"`
	Withdraws     bool              `bun:"withdraws"`
	Payload       []byte            `bun:"payload"`
	QueuedAt      sqldb.Timestamp   `bun:"queued_at"`
	Traceparent   string            `bun:"traceparent"`
	Proof         proof             `bun:"proof"`
}

// proof stores the signature of a forwarded message as JSON. For a message of this site, it stores the empty string.
type proof struct{ *federation.Proof }

// AppendQuery implements [schema.QueryAppender].
func (p proof) AppendQuery(gen schema.QueryGen, b []byte) ([]byte, error) {
	_, text, _, err := p.Text()
	return gen.Dialect().AppendString(b, text), err
}

// Text returns the column type and the value for the functions of sqldb that write many rows.
func (p proof) Text() (sql, text string, null bool, err error) {
	if p.Proof == nil {
		return "text", "", false, nil
	}
	data, err := json.Marshal(p.Proof)
	return "text", string(data), false, err
}

// Scan implements [database/sql.Scanner].
func (p *proof) Scan(src any) error {
	*p = proof{}
	text, ok := src.(string)
	if data, bytes := src.([]byte); bytes {
		text, ok = string(data), true
	}
	switch {
	case !ok:
		return fmt.Errorf("reading a proof: unexpected type %T", src)
	case text == "":
		return nil
	}
	return json.Unmarshal([]byte(text), &p.Proof)
}

// Enqueue adds messages to the outbox.
func Enqueue(ctx context.Context, tx bun.Tx, at time.Time, out ...Outgoing) error {
	return sqldb.InsertAll(ctx, tx, Rows(ctx, at, out), false, "", nil)
}

// Add adds rows to the outbox.
func Add(p *sqldb.Pipe, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	insert, err := sqldb.InsertStatement(p, rows, "", "", nil)
	p.Add(insert)
	return err
}

// Rows returns the rows that store messages. A message without a trace context gets that of ctx.
func Rows(ctx context.Context, at time.Time, out []Outgoing) []Row {
	rows := make([]Row, len(out))
	for i, o := range out {
		rows[i] = Row{
			Subject: o.Subject, MsgID: o.MsgID, Priority: o.Priority, AlertID: o.AlertID, Version: o.Version, Peer: o.Peer,
			Withdraws: o.Withdraws,
			Payload:   append([]byte{}, o.Payload...), // never NULL
			QueuedAt:  sqldb.Stamp(at), Traceparent: cmp.Or(o.Trace, traceparent.Parent(ctx)), Proof: proof{o.Proof},
		}
	}
	return rows
}

// DeleteWithdrawn deletes older versions of an alert from the outbox for each message in out that has Withdraws set.
func DeleteWithdrawn(ctx context.Context, p *sqldb.Pipe, out []Outgoing) error {
	for _, o := range out {
		if !o.Withdraws {
			continue
		}
		tx, err := p.Flush(ctx)
		if err == nil {
			err = DeleteUnpublished(ctx, tx, o.AlertID, o.Version)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DeleteUnpublished deletes, from the outbox, the versions of an alert that are older than the given version.
func DeleteUnpublished(ctx context.Context, tx bun.IDB, alertID string, before int) error {
	_, err := tx.NewDelete().Model((*Row)(nil)).Where("alert_id = ?", alertID).Where("version < ?", before).Exec(ctx)
	return err
}

// Outbox returns up to limit messages in the order in which they are published: by priority, then by age.
func (s Tables) Outbox(ctx context.Context, limit int) ([]Queued, error) {
	const columns = "id, subject, msg_id, priority, alert_id, version, peer, withdraws, payload, queued_at, " +
		"traceparent, proof"
	queued, hasUrgent := []Queued{}, false
	var r Row
	into := []any{&r.ID, &r.Subject, &r.MsgID, &r.Priority, &r.AlertID, &r.Version, &r.Peer, &r.Withdraws, &r.Payload,
		&r.QueuedAt, &r.Traceparent, &r.Proof}
	read := func(scan func(...any) error) error {
		r = Row{}
		err := scan(into...)
		if r.Priority == urgentEvent {
			r.Priority, hasUrgent = 0, true
		}
		queued = append(queued, r.queued())
		return err
	}
	// A prepared statement needs no planning, and returns the payloads as bytes instead of hexadecimal text.
	query := Waiting(s.db.Reader.NewSelect().Model((*Row)(nil)).ColumnExpr(columns), limit).String()
	if err := s.db.ReadPiped(ctx, "reading the outbox", func(p *sqldb.Pipe) {
		p.AddLookup(sqldb.Statement{Query: query, Row: read, Alone: func(ctx context.Context, tx bun.Tx) error {
			return sqldb.ReadRows(tx.QueryContext(ctx, query))(read)
		}})
	}); err != nil {
		return nil, err
	}
	if hasUrgent {
		slices.SortFunc(queued, func(a, b Queued) int { return cmp.Or(b.Priority-a.Priority, cmp.Compare(a.ID, b.ID)) })
	}
	return queued, nil
}

func (r Row) queued() Queued {
	return Queued{
		ID: r.ID,
		Outgoing: Outgoing{
			Subject: r.Subject, MsgID: r.MsgID, Priority: r.Priority, AlertID: r.AlertID, Version: r.Version, Peer: r.Peer,
			Withdraws: r.Withdraws, Payload: r.Payload, Trace: r.Traceparent, Proof: r.Proof.Proof,
		},
		QueuedAt: r.QueuedAt.Time,
	}
}

// Waiting limits a query of the outbox to the messages that are published next, in their order.
func Waiting(q *bun.SelectQuery, limit int) *bun.SelectQuery {
	return q.OrderExpr("priority DESC, id ASC").Limit(int64(limit))
}

// OutboxDepth returns the number of messages in the outbox and the time of the oldest message. The time is nil if the
// outbox is empty.
func (s Tables) OutboxDepth(ctx context.Context) (n int, oldest *time.Time, err error) {
	var since sqldb.Timestamp
	err = s.db.Reader.NewSelect().Model((*Row)(nil)).ColumnExpr("count(*), min(queued_at)").Scan(ctx, &n, &since)
	if err != nil {
		return 0, nil, sqldb.Failed("measuring the outbox", err)
	}
	return n, since.Pointer(), nil
}

// OldestQueuedAlert returns when the oldest alert was added to the outbox, or nil if it contains only other messages.
func (s Tables) OldestQueuedAlert(ctx context.Context) (*time.Time, error) {
	var oldest sqldb.Timestamp
	err := s.db.Reader.NewSelect().Model((*Row)(nil)).ColumnExpr("min(queued_at)").
		Where("alert_id > ''").Scan(ctx, &oldest)
	return oldest.Pointer(), sqldb.Failed("reading the oldest alert in the outbox", err)
}

// DeleteMatching deletes the messages about an alert whose payload matches. The parameter id is the ID of the alert at
// this site or at its origin.
func DeleteMatching(ctx context.Context, tx bun.IDB, id string, matches func(payload []byte) bool) error {
	var rows []Row
	if err := tx.NewSelect().Model(&rows).Column("id", "payload").Where("msg_id LIKE ?", "%"+id+"%").
		Scan(ctx); err != nil {
		return err
	}
	if rows = slices.DeleteFunc(rows, func(r Row) bool { return !matches(r.Payload) }); len(rows) == 0 {
		return nil
	}
	_, err := tx.NewDelete().Model(&rows).WherePK().Exec(ctx)
	return err
}

// QueuedAlerts returns the number of alerts in the outbox by their subject.
func (s Tables) QueuedAlerts(ctx context.Context) (map[string]int, error) {
	counts := map[string]int{}
	q := s.db.Reader.NewSelect().Model((*Row)(nil)).ColumnExpr("subject, count(*)").Where("alert_id > ''").Group("subject")
	err := sqldb.ReadRows(q.Rows(ctx))(func(scan func(...any) error) error {
		var subj string
		var n int
		err := scan(&subj, &n)
		counts[subj] = n
		return err
	})
	return counts, sqldb.Failed("counting the alerts in the outbox", err)
}
