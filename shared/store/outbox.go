package store

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/schema"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
	"github.com/auroramesh/auroramesh/shared/tracing"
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

// EventMessage returns the message that publishes an event at its own site. The parameter about identifies the thing
// that changed, for example by an alert ID. The message ID consists of the kind, this identification and the time, so
// that the stream recognises a second attempt to publish the event.
func EventMessage(own federation.SiteID, e federation.Event, about ...string) Outgoing {
	return eventMessage(own, e.Kind, e.At, e, about...)
}

func eventMessage(own federation.SiteID, kind federation.EventKind, at time.Time, event any, about ...string) Outgoing {
	payload, err := federation.Marshal(event)
	if err != nil { // only a time after the year 9999 fails, and validation rejects that
		panic(fmt.Sprintf("encoding the event %s of %s: %v", kind, about, err))
	}
	return Outgoing{
		Subject: subject.Event(own, kind),
		MsgID:   fmt.Sprintf("%s.%s.%d", kind, strings.Join(about, "."), at.UnixMicro()),
		Payload: payload,
	}
}

// maxEventAlerts is the highest number of alert IDs in one event about stored alerts.
const maxEventAlerts = 200

// StoredMessages returns the messages with the events about new alerts. An event about a single alert contains the
// alert. An event about several alerts contains only their IDs.
func StoredMessages(own federation.SiteID, at time.Time, alerts []federation.Alert) (out []Outgoing) {
	if len(alerts) == 1 {
		return []Outgoing{EventMessage(own, federation.Event{Kind: federation.AlertStored, At: at, Alert: &alerts[0]},
			alerts[0].ID)}
	}
	for several := range slices.Chunk(alerts, maxEventAlerts) {
		together := federation.StoredTogether{Kind: federation.AlertsStored, At: at, IDs: make([]string, len(several))}
		for i, a := range several {
			together.IDs[i] = a.ID
		}
		out = append(out, eventMessage(own, together.Kind, at, together, together.IDs[0]))
	}
	return out
}

// Queued is a message in the outbox.
type Queued struct {
	ID int64 `json:"id"`
	Outgoing
	QueuedAt time.Time `json:"queued_at"`
}

type outboxRow struct {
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
	QueuedAt      timestamp         `bun:"queued_at"`
	Traceparent   string            `bun:"traceparent"`
	Proof         proof             `bun:"proof"`
}

// proof stores the signature of a forwarded message as JSON. For a message of this site, it stores the empty string.
type proof struct{ *federation.Proof }

// AppendQuery implements [schema.QueryAppender].
func (p proof) AppendQuery(gen schema.QueryGen, b []byte) ([]byte, error) {
	_, text, _, err := p.text()
	return gen.Dialect().AppendString(b, text), err
}

// text implements [texter].
//
//nolint:unparam // other values have other types, and may be NULL
func (p proof) text() (sql, text string, null bool, err error) {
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

// enqueue adds messages to the outbox.
func enqueue(ctx context.Context, tx bun.Tx, at time.Time, out ...Outgoing) error {
	return insertAll(ctx, tx, outboxRows(ctx, at, out), false, "", nil)
}

// addToOutbox adds rows to the outbox.
func addToOutbox(p *pipe, rows []outboxRow) error {
	if len(rows) == 0 {
		return nil
	}
	insert, err := insertStatement(p, rows, "", "", nil)
	p.add(insert)
	return err
}

func outboxRows(ctx context.Context, at time.Time, out []Outgoing) []outboxRow {
	rows := make([]outboxRow, len(out))
	for i, o := range out {
		rows[i] = outboxRow{
			Subject: o.Subject, MsgID: o.MsgID, Priority: o.Priority, AlertID: o.AlertID, Version: o.Version, Peer: o.Peer,
			Withdraws: o.Withdraws,
			Payload:   append([]byte{}, o.Payload...), // never NULL
			QueuedAt:  stamp(at), Traceparent: cmp.Or(o.Trace, tracing.Parent(ctx)), Proof: proof{o.Proof},
		}
	}
	return rows
}

// deleteWithdrawn deletes older versions of an alert from the outbox for each message in out that has Withdraws set.
func deleteWithdrawn(ctx context.Context, p *pipe, out []Outgoing) error {
	for _, o := range out {
		if !o.Withdraws {
			continue
		}
		tx, err := p.flush(ctx)
		if err == nil {
			err = deleteUnpublished(ctx, tx, o.AlertID, o.Version)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteUnpublished deletes, from the outbox, the versions of an alert that are older than the given version.
func deleteUnpublished(ctx context.Context, tx bun.IDB, alertID string, before int) error {
	_, err := tx.NewDelete().Model((*outboxRow)(nil)).Where("alert_id = ?", alertID).Where("version < ?", before).Exec(ctx)
	return err
}

// Outbox returns up to limit messages in the order in which they are published: by priority, then by age.
func (s *Store) Outbox(ctx context.Context, limit int) ([]Queued, error) {
	var rows []outboxRow
	if err := waiting(s.db.reader.NewSelect().Model(&rows), limit).Scan(ctx); err != nil {
		return nil, failed("reading the outbox", err)
	}
	return queuedOf(rows), nil
}

func queuedOf(rows []outboxRow) []Queued {
	queued := make([]Queued, len(rows))
	for i, r := range rows {
		queued[i] = Queued{
			ID: r.ID,
			Outgoing: Outgoing{
				Subject: r.Subject, MsgID: r.MsgID, Priority: r.Priority, AlertID: r.AlertID, Version: r.Version, Peer: r.Peer,
				Withdraws: r.Withdraws, Payload: r.Payload, Trace: r.Traceparent, Proof: r.Proof.Proof,
			},
			QueuedAt: r.QueuedAt.Time,
		}
	}
	return queued
}

func waiting(q *bun.SelectQuery, limit int) *bun.SelectQuery {
	return q.OrderExpr("priority DESC, id ASC").Limit(int64(limit))
}

// Confirmed is a message of the outbox that needs no further work: its stream has confirmed it, or it only withdrew an
// alert.
type Confirmed struct {
	Queued
	Sequence uint64 `json:"sequence"` // sequence in the stream; 0 if the message only withdrew an alert
}

type publishedRow struct {
	bun.BaseModel `bun:"table:published_alerts,alias:p"`
	AlertID       string            `bun:"alert_id,pk"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Version       int               `bun:"version,pk"`
	Sequence      int64             `bun:"sequence"`
	PublishedAt   timestamp         `bun:"published_at"`
	Passed        bool              `bun:"passed"` // set if this site forwarded the message for another site
}

// Published deletes published messages from the outbox. In the same transaction it records the stream sequence of each
// shared alert, so that an alert is always either in the outbox or recorded as published.
//
// The result gone contains the messages that were not in the outbox any more, because another replica had published
// them too or the alert had been withdrawn.
func (s *Store) Published(ctx context.Context, at time.Time, done []Confirmed) (gone []Confirmed, err error) {
	if len(done) == 0 {
		return nil, nil
	}
	ids := make([]int64, len(done))
	type key struct {
		alert   string
		peer    federation.SiteID
		version int
	}
	newest := map[key]publishedRow{} // a statement must not write the same row twice
	for i, d := range done {
		ids[i] = d.ID
		k := key{d.AlertID, d.Peer, d.Version}
		if d.AlertID == "" || d.Sequence == 0 { // an event, or a message that only withdrew an alert
			continue
		}
		newest[k] = publishedRow{AlertID: d.AlertID, Peer: d.Peer, Version: d.Version, Sequence: int64(d.Sequence),
			PublishedAt: stamp(at), Passed: d.Proof != nil}
	}
	published := slices.SortedFunc(maps.Values(newest), func(a, b publishedRow) int {
		return cmp.Or(strings.Compare(a.AlertID, b.AlertID), cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Version, b.Version))
	})
	deleted := make(map[int64]bool, len(done))
	readID := func(scan func(...any) error) error {
		var id int64
		err := scan(&id)
		deleted[id] = true
		return err
	}
	err = s.db.piped(ctx, "clearing the outbox", func(_ context.Context, p *pipe) error {
		// The commit need not wait for the disk: if a crash undoes it, the messages are published again with the same IDs.
		p.asyncCommit()
		p.add(statement{
			query: "DELETE FROM outbox WHERE id = ANY($1) RETURNING id", args: []any{ids}, unprepared: true, row: readID,
			alone: func(ctx context.Context, tx bun.Tx) error {
				return readRows(tx.Tx.QueryContext(ctx, tx.NewDelete().Model((*outboxRow)(nil)).Where("id IN ?",
					bun.Tuple(ids)).Returning("id").String()))(readID)
			},
		})
		if len(published) == 0 {
			return nil
		}
		// The row exists if another replica published the message too, or if the version was sent again. The last
		// publication counts, not the higher sequence: a stream that was lost and recreated starts again at 1.
		record, err := insertStatement(p, published, replaceOn("alert_id, peer, version", "sequence", "published_at"), "", nil)
		p.add(record)
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(done), func(d Confirmed) bool { return deleted[d.ID] }), nil
}

// Place is the position in the stream at which a version of an alert was published.
type Place struct {
	Sequence uint64
	At       time.Time
}

// Places returns the stream positions of all versions of an alert that are older than the given version. It includes
// copies for single peers.
func (s *Store) Places(ctx context.Context, alertID string, before int) ([]Place, error) {
	var rows []publishedRow
	if err := s.db.reader.NewSelect().Model(&rows).Where("alert_id = ?", alertID).Where("version < ?",
		before).Order("sequence").Scan(ctx); err != nil {
		return nil, failed("reading the stream positions of an alert", err)
	}
	places := make([]Place, len(rows))
	for i, r := range rows {
		places[i] = Place{uint64(r.Sequence), r.PublishedAt.Time}
	}
	return places, nil
}

// Sharing says whether a local alert has been published for one peer. Neither Waiting nor Sequence is set if the alert
// was not shared, or if it was shared by a version of this program that did not record sequences.
type Sharing struct {
	Waiting bool // a version is in the outbox
	// Version is the newest published version of the alert, and Sequence its sequence in the stream. Sequence is 0 if
	// no version is published.
	Version     int
	Sequence    uint64
	PublishedAt time.Time
	// Peer is the only peer that gets this version. If it is empty, all peers get it.
	Peer federation.SiteID
}

// In reports whether a stream still contains the published version. The parameters are the time at which the stream was
// created, and its first and last sequence. A version that was published before the stream was created does not count,
// because a stream that was lost and created again starts at sequence 1.
func (s Sharing) In(created time.Time, first, last uint64) bool {
	return s.Sequence > 0 && first <= s.Sequence && s.Sequence <= last && !s.PublishedAt.Before(created)
}

// Sharing returns the publication state of an alert for a peer. It considers the version for all peers and the separate
// copy for this peer.
func (s *Store) Sharing(ctx context.Context, alertID string, peer federation.SiteID) (Sharing, error) {
	found, err := s.Sharings(ctx, []string{alertID}, "", peer)
	return found[alertID], err
}

// OwnSharing is like [Store.Sharing], but considers only the copies that were made for this peer alone.
func (s *Store) OwnSharing(ctx context.Context, alertID string, peer federation.SiteID) (Sharing, error) {
	found, err := s.Sharings(ctx, []string{alertID}, peer)
	return found[alertID], err
}

// Sharings returns the publication state of several alerts, by alert ID. It considers only the copies for the given
// recipients. The empty recipient stands for the version that all peers get.
func (s *Store) Sharings(ctx context.Context, alertIDs []string, recipients ...federation.SiteID) (map[string]Sharing,
	error) {
	found := make(map[string]Sharing, len(alertIDs))
	if len(alertIDs) == 0 {
		return found, nil
	}
	matching := func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Where("alert_id IN ?", bun.Tuple(alertIDs)).Where("peer IN ?", bun.Tuple(recipients))
	}
	err := s.db.read(ctx, "reading the publication state of alerts", func(ctx context.Context, tx bun.Tx) error {
		var rows []publishedRow
		if err := matching(tx.NewSelect().Model(&rows)).OrderExpr("version, published_at, sequence").Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows { // the newest last, so that it remains
			found[r.AlertID] = Sharing{Version: r.Version, Sequence: uint64(r.Sequence), PublishedAt: r.PublishedAt.Time,
				Peer: r.Peer}
		}
		var waiting []string
		if err := matching(tx.NewSelect().Model((*outboxRow)(nil))).Column("alert_id").Scan(ctx, &waiting); err != nil {
			return err
		}
		for _, id := range waiting {
			sharing := found[id]
			sharing.Waiting = true
			found[id] = sharing
		}
		return nil
	})
	return found, err
}

// OutboxDepth returns the number of messages in the outbox and the time of the oldest message. The time is nil if the
// outbox is empty.
func (s *Store) OutboxDepth(ctx context.Context) (n int, oldest *time.Time, err error) {
	var since timestamp
	err = s.db.reader.NewSelect().Model((*outboxRow)(nil)).ColumnExpr("count(*), min(queued_at)").Scan(ctx, &n, &since)
	if err != nil {
		return 0, nil, failed("measuring the outbox", err)
	}
	return n, since.pointer(), nil
}

// affected returns the number of rows that a statement changed.
func affected(res sql.Result, err error) (int, error) {
	if err != nil {
		return 0, err
	}
	n, err := res.RowsAffected()
	return int(n), err
}

// changed reports whether a statement changed a row.
func changed(res sql.Result, err error) (bool, error) {
	n, err := affected(res, err)
	return n > 0, err
}

// deletePublished deletes the stream positions of the given alerts.
func deletePublished(ctx context.Context, tx bun.Tx, alertIDs []string) error {
	_, err := tx.NewDelete().Model((*publishedRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs)).Exec(ctx)
	return err
}
