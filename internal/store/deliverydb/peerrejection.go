package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PeerRejectionAge is how long a rejection by a peer is stored. The peer stores its dead letter for the same time.
const PeerRejectionAge = 30 * 24 * time.Hour

// PeerRejection reports that a peer could not store an alert of this site and therefore rejected it.
type PeerRejection struct {
	Peer     federation.SiteID
	Sequence uint64 // sequence of the message in the stream of shared alerts
	// PublishedAt, Subject and AlertID describe the message. All three are zero if the stream no longer contains the
	// message. AlertID is also empty if the message contains no alert ID.
	PublishedAt time.Time
	Subject     string
	AlertID     string
	Reason      string
	At          time.Time
}

// PeerRejectionRow stores a [PeerRejection].
type PeerRejectionRow struct {
	bun.BaseModel `bun:"table:refusals,alias:r"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Sequence      int64             `bun:"sequence,pk"`
	PublishedAt   sqldb.Timestamp   `bun:"published_at,pk"`
	Subject       string            `bun:"subject"`
	AlertID       string            `bun:"alert_id"`
	Reason        string            `bun:"reason"`
	At            sqldb.Timestamp   `bun:"at"`
}

// unknownTime is stored as PublishedAt if the stream no longer contains the message. The column is part of the
// primary key and cannot be NULL.
var unknownTime = time.Unix(0, 0)

func peerRejectionRowOf(r PeerRejection) PeerRejectionRow {
	row := PeerRejectionRow{
		Peer: r.Peer, Sequence: int64(r.Sequence), PublishedAt: sqldb.Stamp(r.PublishedAt),
		Subject: r.Subject, AlertID: r.AlertID, Reason: r.Reason, At: sqldb.Stamp(r.At),
	}
	if r.PublishedAt.IsZero() {
		row.PublishedAt = sqldb.Stamp(unknownTime)
	}
	return row
}

func (r PeerRejectionRow) rejection() PeerRejection {
	out := PeerRejection{
		Peer: r.Peer, Sequence: uint64(r.Sequence), PublishedAt: r.PublishedAt.Time,
		Subject: r.Subject, AlertID: r.AlertID, Reason: r.Reason, At: r.At.Time,
	}
	if r.PublishedAt.Equal(unknownTime) {
		out.PublishedAt = time.Time{}
	}
	return out
}

// RecordPeerRejections stores rejections and ignores those that are already stored. It also deletes stored rejections
// that are more than [PeerRejectionAge] older than the newest of the given rejections.
func (s Tables) RecordPeerRejections(ctx context.Context, rs []PeerRejection) error {
	if len(rs) == 0 {
		return nil
	}
	rows := make([]PeerRejectionRow, len(rs))
	newest := rs[0].At
	for i, r := range rs {
		rows[i] = peerRejectionRowOf(r)
		if r.At.After(newest) {
			newest = r.At
		}
	}
	return s.db.Write(ctx, "recording rejections by peers", func(ctx context.Context, tx bun.Tx) error {
		if _, err := sqldb.Insert(ctx, tx, &rows); err != nil {
			return err
		}
		_, err := tx.NewDelete().Model((*PeerRejectionRow)(nil)).Where("at < ?", sqldb.Stamp(newest.Add(-PeerRejectionAge))).
			Exec(ctx)
		return err
	})
}

// DeletePeerRejections deletes the rejections of alerts that were published and rejected in the given period. Call it
// after reconciliation has shown that the peer has stored all alerts of that period.
func (s Tables) DeletePeerRejections(ctx context.Context, peer federation.SiteID, from, until time.Time) error {
	_, err := s.db.Writer.NewDelete().Model((*PeerRejectionRow)(nil)).Where("peer = ?", peer).Where("alert_id <> ''").
		Where("published_at >= ?", sqldb.Stamp(from)).Where("published_at < ?", sqldb.Stamp(until)).
		Where("at < ?", sqldb.Stamp(until)).Exec(ctx)
	return sqldb.Failed("deleting the rejections by "+string(peer), err)
}

// PeerRejections returns the rejections of an alert by all peers. It considers only the message with the given stream
// sequence.
func (s Tables) PeerRejections(ctx context.Context, alertID string, sequence uint64) ([]PeerRejection, error) {
	var rows []PeerRejectionRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("alert_id = ?", alertID).Where("sequence = ?", int64(sequence)).
		OrderExpr("at, peer").Scan(ctx)
	if err != nil {
		return nil, sqldb.Failed("reading the rejections of the alert "+alertID, err)
	}
	rs := make([]PeerRejection, len(rows))
	for i, r := range rows {
		rs[i] = r.rejection()
	}
	return rs, nil
}

// StreamPart selects messages of the stream of shared alerts.
type StreamPart struct {
	Subjects    []string
	First, Last uint64    // first and last sequence
	Since       time.Time // time of the first message; older messages belong to a deleted stream
}

// RejectingPeers returns the peers that rejected any message whose stream sequence is in the given range.
func (s Tables) RejectingPeers(ctx context.Context, first, last uint64) (map[federation.SiteID]bool, error) {
	var peers []federation.SiteID
	one := s.db.Reader.NewSelect().Model((*PeerRejectionRow)(nil)).ColumnExpr("1").Where("r.peer = s.id").
		Where("r.sequence BETWEEN ? AND ?", int64(first), int64(last))
	if err := s.db.Reader.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").Where("EXISTS (?)", one).
		Scan(ctx, &peers); err != nil {
		return nil, sqldb.Failed("reading the peers that rejected alerts", err)
	}
	rejecting := make(map[federation.SiteID]bool, len(peers))
	for _, p := range peers {
		rejecting[p] = true
	}
	return rejecting, nil
}

// CountPeerRejections returns how many of the selected messages a peer rejected.
func (s Tables) CountPeerRejections(ctx context.Context, peer federation.SiteID, h StreamPart) (int, error) {
	if len(h.Subjects) == 0 {
		return 0, nil
	}
	n, err := s.db.Reader.NewSelect().Model((*PeerRejectionRow)(nil)).Where("peer = ?", peer).
		Where("sequence BETWEEN ? AND ?", int64(h.First), int64(h.Last)).
		Where("published_at >= ?", sqldb.Stamp(h.Since)).Where("subject IN ?", bun.Tuple(h.Subjects)).Count(ctx)
	if err != nil {
		return 0, sqldb.Failed("counting the rejections by "+string(peer), err)
	}
	return int(n), nil
}
