package outboxdb

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SharedAmong returns which of the given local alerts were sent to a peer, or are in the outbox.
func SharedAmong(ctx context.Context, tx bun.IDB, ids []string) (map[string]bool, error) {
	shared := map[string]bool{}
	for _, model := range []any{(*PublishedRow)(nil), (*Row)(nil)} {
		var found []string
		if err := tx.NewSelect().Model(model).Column("alert_id").Where("alert_id IN ?", bun.Tuple(ids)).
			Scan(ctx, &found); err != nil {
			return nil, err
		}
		for _, id := range found {
			shared[id] = true
		}
	}
	return shared, nil
}

// Confirmed is a message of the outbox that needs no further work: its stream has confirmed it, or it only withdrew an
// alert.
type Confirmed struct {
	Queued
	Sequence uint64 `json:"sequence"` // sequence in the stream; 0 if the message only withdrew an alert
}

// PublishedRow is the stream position of one published version of an alert.
type PublishedRow struct {
	bun.BaseModel `bun:"table:published_alerts,alias:p"`
	AlertID       string            `bun:"alert_id,pk"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Version       int               `bun:"version,pk"`
	Sequence      int64             `bun:"sequence"`
	PublishedAt   sqldb.Timestamp   `bun:"published_at"`
	Passed        bool              `bun:"passed"` // set if this site forwarded the message for another site
}

// Published deletes published messages from the outbox. In the same transaction it records the stream sequence of each
// shared alert, so that an alert is always either in the outbox or recorded as published.
//
// The result gone contains the messages that were not in the outbox any more, because another replica had published
// them too or the alert had been withdrawn.
func (s Tables) Published(ctx context.Context, at time.Time, done []Confirmed) (gone []Confirmed, err error) {
	if len(done) == 0 {
		return nil, nil
	}
	type key struct {
		alert   string
		peer    federation.SiteID
		version int
	}
	newest := make(map[key]PublishedRow, len(done)) // a statement must not write the same row twice
	for _, d := range done {
		k := key{d.AlertID, d.Peer, d.Version}
		if d.AlertID == "" || d.Sequence == 0 { // an event, or a message that only withdrew an alert
			continue
		}
		newest[k] = PublishedRow{AlertID: d.AlertID, Peer: d.Peer, Version: d.Version, Sequence: int64(d.Sequence),
			PublishedAt: sqldb.Stamp(at), Passed: d.Proof != nil}
	}
	published := slices.SortedFunc(maps.Values(newest), func(a, b PublishedRow) int {
		return cmp.Or(strings.Compare(a.AlertID, b.AlertID), cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Version, b.Version))
	})
	deleted := make(map[int64]bool, len(done))
	readID := func(scan func(...any) error) error {
		var id int64
		err := scan(&id)
		deleted[id] = true
		return err
	}
	err = s.db.Piped(ctx, "clearing the outbox", func(_ context.Context, p *sqldb.Pipe) error {
		// The commit need not wait for the disk: if a crash undoes it, the messages are published again with the same IDs.
		p.AsyncCommit()
		p.Add(deleteQueued(done, readID))
		if len(published) == 0 {
			return nil
		}
		// The row exists if another replica published the message too, or if the version was sent again. The last
		// publication counts, not the higher sequence: a stream that was lost and recreated starts again at 1.
		record, err := sqldb.InsertStatement(p, published,
			sqldb.ReplaceOn("alert_id, peer, version", "sequence", "published_at"), "", nil)
		p.Add(record)
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(done), func(d Confirmed) bool { return deleted[d.ID] }), nil
}

// deleteQueued returns the statement that deletes messages from the outbox, and passes the deleted IDs to read.
//
// The ID alone does not identify a message: after a failover, a replica that lagged gives the IDs of lost messages to
// new ones. So the statement also compares the times at which they were queued, unless the caller has set none.
func deleteQueued(done []Confirmed, read func(scan func(...any) error) error) sqldb.Statement {
	ids, times := make([]int64, len(done)), []time.Time{}
	for i, d := range done {
		if ids[i] = d.ID; !d.QueuedAt.IsZero() {
			times = append(times, d.QueuedAt)
		}
	}
	times = slices.CompactFunc(times, time.Time.Equal) // the messages of one transaction have the same time
	return sqldb.Statement{
		Query: "DELETE FROM outbox WHERE id = ANY($1) AND " +
			"(queued_at = ANY($2::timestamptz[]) OR cardinality($2) = 0) RETURNING id",
		Args: []any{ids, times}, Unprepared: true, Row: read,
		Alone: func(ctx context.Context, tx bun.Tx) error {
			q := tx.NewDelete().Model((*Row)(nil)).Where("id IN ?", bun.Tuple(ids)).Returning("id")
			if len(times) > 0 {
				stamps := make([]sqldb.Timestamp, len(times))
				for i, at := range times {
					stamps[i] = sqldb.Stamp(at)
				}
				q = q.Where("queued_at IN ?", bun.Tuple(stamps))
			}
			return sqldb.ReadRows(tx.Tx.QueryContext(ctx, q.String()))(read)
		},
	}
}

// Place is the position in the stream at which a version of an alert was published.
type Place struct {
	Sequence uint64
	At       time.Time
}

// Places returns the stream positions of all versions of an alert that are older than the given version. It includes
// copies for single peers.
func (s Tables) Places(ctx context.Context, alertID string, before int) ([]Place, error) {
	var rows []PublishedRow
	if err := s.db.Reader.NewSelect().Model(&rows).Where("alert_id = ?", alertID).Where("version < ?",
		before).Order("sequence").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the stream positions of an alert", err)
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
func (s Tables) Sharing(ctx context.Context, alertID string, peer federation.SiteID) (Sharing, error) {
	found, err := s.Sharings(ctx, []string{alertID}, "", peer)
	return found[alertID], err
}

// OwnSharing is like [Tables.Sharing], but considers only the copies that were made for this peer alone.
func (s Tables) OwnSharing(ctx context.Context, alertID string, peer federation.SiteID) (Sharing, error) {
	found, err := s.Sharings(ctx, []string{alertID}, peer)
	return found[alertID], err
}

// Sharings returns the publication state of several alerts, by alert ID. It considers only the copies for the given
// recipients. The empty recipient stands for the version that all peers get.
func (s Tables) Sharings(ctx context.Context, alertIDs []string, recipients ...federation.SiteID) (map[string]Sharing,
	error) {
	found := make(map[string]Sharing, len(alertIDs))
	if len(alertIDs) == 0 {
		return found, nil
	}
	matching := func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Where("alert_id IN ?", bun.Tuple(alertIDs)).Where("peer IN ?", bun.Tuple(recipients))
	}
	err := s.db.Read(ctx, "reading the publication state of alerts", func(ctx context.Context, tx bun.Tx) error {
		var rows []PublishedRow
		if err := matching(tx.NewSelect().Model(&rows)).OrderExpr("version, published_at, sequence").Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows { // the newest last, so that it remains
			found[r.AlertID] = Sharing{Version: r.Version, Sequence: uint64(r.Sequence), PublishedAt: r.PublishedAt.Time,
				Peer: r.Peer}
		}
		var waiting []string
		if err := matching(tx.NewSelect().Model((*Row)(nil))).Column("alert_id").Scan(ctx, &waiting); err != nil {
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

// DeletePublished deletes the stream positions of the given alerts.
func DeletePublished(ctx context.Context, tx bun.Tx, alertIDs []string) error {
	_, err := tx.NewDelete().Model((*PublishedRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs)).Exec(ctx)
	return err
}

// DeleteForwardRecords deletes the stored stream positions of up to limit alerts that this site forwarded before the
// given time. The stream must not contain a message from before that time.
func (s Tables) DeleteForwardRecords(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting records of forwarded alerts", func(ctx context.Context, tx bun.Tx) error {
		n, err = sqldb.DeleteSome[PublishedRow](ctx, tx, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("passed").Where("published_at < ?", sqldb.Stamp(before)).Order("published_at").Limit(int64(limit))
		})
		return err
	})
	return n, err
}
