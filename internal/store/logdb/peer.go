package logdb

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// LogReaders returns the peers that have announced a site log. For each one, it returns the entries of the site own
// about a case that were not sent to it yet. If caseID is empty, it examines no entries.
func (s Tables) LogReaders(ctx context.Context, own federation.SiteID, caseID string) ([]federation.LogReader, error) {
	var peers []PeerRow
	err := s.db.Reader.NewSelect().Model(&peers).Column("peer", "sent", "gate", "gaps").Where("announced IS NOT NULL").
		Order("peer").Scan(ctx)
	if err != nil {
		return nil, sqldb.Failed("reading the readers of the site log", err)
	}
	var entries []Row
	if caseID != "" {
		err := AboutCase(s.db.Reader.NewSelect().Model(&entries), caseID).Column("id", "kind", "position").
			Where("site = ?", own).Where("position > 0").Order("position").Scan(ctx)
		if err != nil {
			return nil, sqldb.Failed("reading the positions of entries", err)
		}
	}
	readers := make([]federation.LogReader, len(peers))
	for i, p := range peers {
		readers[i] = federation.LogReader{Site: p.Peer, Unread: []string{}}
		for _, e := range entries {
			if !p.WasSent(e.Kind, e.Position) {
				readers[i].Unread = append(readers[i].Unread, e.ID)
			}
		}
	}
	return readers, nil
}

// PeerRow says how far this site has read the log of a peer, and how far the peer has read the log of this site.
type PeerRow struct {
	bun.BaseModel `bun:"table:log_peers,alias:lp"`
	Peer          federation.SiteID               `bun:"peer,pk"`
	Read          int64                           `bun:"read_upto"`
	Announced     *int64                          `bun:"announced"`
	AskedAt       sqldb.Timestamp                 `bun:"asked_at"`
	Waiting       bool                            `bun:"waiting"` // the last request has no answer yet
	Recovery      int64                           `bun:"recovery"`
	Sent          int64                           `bun:"sent"`
	Gate          sqldb.Document[federation.Gate] `bun:"gate"`
	Returned      int64                           `bun:"returned"`
	Reader        sqldb.Document[audience.Reader] `bun:"reader"` // of the last request
	Gaps          sqldb.Document[loggap.Gaps]     `bun:"gaps"`
}

// WasSent reports whether the peer has read the log up to a position, and no [federation.HoldOlderPeer] has kept an
// entry of this kind from it there.
func (p PeerRow) WasSent(kind federation.EntryKind, position int64) bool {
	isHeld := p.Gate.V.IsForOlderPeer() && kind != federation.EntryErasure && position > p.Gaps.V.HeldAfter
	return position <= p.Sent && !isHeld
}

// LockPeer locks and returns the row of a peer. It creates a missing row.
func LockPeer(ctx context.Context, tx bun.Tx, peer federation.SiteID) (*PeerRow, error) {
	row := &PeerRow{Peer: peer}
	if _, err := sqldb.Insert(ctx, tx, row); err != nil {
		return nil, err
	}
	return row, sqldb.ForUpdate(tx.NewSelect().Model(row).WherePK()).Scan(ctx)
}

// SavePeer writes a row that [LockPeer] has returned.
func SavePeer(ctx context.Context, tx bun.Tx, row *PeerRow) error { return sqldb.Update(ctx, tx, row) }

// DeletePeer deletes how far this site and a peer have read each other's log.
func DeletePeer(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*PeerRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*OfferRow)(nil)).Where("peer = ?", peer),
	)
	return err
}

// RecordLogPositions stores the positions that peers have announced, and reports whether there are entries to read. The
// heartbeat shows that the peer is reachable, so a request without an answer no longer delays the next one.
func (s Tables) RecordLogPositions(ctx context.Context,
	announced map[federation.SiteID]int64) (isBehind bool, err error) {
	if len(announced) == 0 {
		return false, nil
	}
	peers := slices.Sorted(maps.Keys(announced))
	var rows []PeerRow
	if err := s.db.Reader.NewSelect().Model(&rows).Column("peer", "read_upto", "announced", "waiting").
		Where("peer IN ?", bun.Tuple(peers)).Scan(ctx); err != nil {
		return false, sqldb.Failed("reading the positions of site logs", err)
	}
	known := map[federation.SiteID]PeerRow{}
	for _, r := range rows {
		known[r.Peer] = r
	}
	changed := map[federation.SiteID]int64{}
	for _, p := range peers {
		position := announced[p]
		r := known[p]
		isBehind = isBehind || r.Read != position
		if r.Announced == nil || *r.Announced != position || r.Waiting {
			changed[p] = position
		}
	}
	if len(changed) == 0 {
		return isBehind, nil
	}
	err = s.db.Write(ctx, "recording the positions of site logs", func(ctx context.Context, tx bun.Tx) error {
		return SavePositions(ctx, tx, changed)
	})
	return isBehind, err
}

// SavePositions writes the positions that peers have announced. It locks the rows in the order of the peers.
func SavePositions(ctx context.Context, tx bun.Tx, announced map[federation.SiteID]int64) error {
	for _, p := range slices.Sorted(maps.Keys(announced)) {
		row := &PeerRow{Peer: p, Announced: new(announced[p])}
		if _, err := tx.NewInsert().Model(row).On("CONFLICT (peer) DO UPDATE").Set("announced = EXCLUDED.announced").
			Set("waiting = EXCLUDED.waiting").Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// LogRead says from which position this site reads the log of a peer.
type LogRead struct {
	Peer     federation.SiteID
	After    int64
	Recovery int64
	Loss     loggap.Loss
}

// ClaimLog returns the peer whose log this site has to read next, or ok = false if there is none. That is the peer that
// has waited longest, among those that have announced new entries and those that were not asked for an hour. Each
// result is returned to one replica only. Over all replicas, ClaimLog returns at most perSecond results per second.
func (s Tables) ClaimLog(ctx context.Context, at time.Time, perSecond int) (read LogRead, ok bool, err error) {
	recent, err := s.db.Reader.NewSelect().Model((*PeerRow)(nil)).Where("asked_at > ?", sqldb.Stamp(at.Add(-time.Second))).
		Where("asked_at <= ?", sqldb.Stamp(at)).Count(ctx)
	if err != nil || int(recent) >= perSecond {
		return LogRead{}, false, sqldb.Failed("looking for site logs to read", err)
	}
	var row PeerRow
	err = s.db.Reader.NewSelect().Model(&row).Where("announced IS NOT NULL").
		WhereGroup(" AND ", func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("announced <> read_upto AND (NOT waiting OR asked_at < ?)", sqldb.Stamp(at.Add(-askAgainAfter))).
				WhereOr("asked_at IS NULL").WhereOr("asked_at < ?", sqldb.Stamp(at.Add(-time.Hour))).
				WhereOr("asked_at > ?", sqldb.Horizon(at, 0))
		}).OrderExpr("asked_at IS NOT NULL, asked_at, peer").Limit(1).Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		return LogRead{}, false, nil
	}
	if err != nil {
		return LogRead{}, false, sqldb.Failed("looking for site logs to read", err)
	}
	q := s.db.Writer.NewUpdate().Model((*PeerRow)(nil)).Set("asked_at = ?", sqldb.Stamp(at)).Set("waiting = ?", true).
		Where("peer = ?", row.Peer)
	if row.AskedAt.IsZero() {
		q = q.Where("asked_at IS NULL")
	} else {
		q = q.Where("asked_at = ?", row.AskedAt)
	}
	ok, err = sqldb.Changed(q.Exec(ctx))
	read = LogRead{row.Peer, row.Read, row.Recovery, row.Gaps.V.Loss}
	return read, ok, sqldb.Failed("claiming the site log of "+string(row.Peer), err)
}

// askAgainAfter is the time after which the log of a peer that did not answer is requested again, unless a heartbeat of
// the peer arrives before.
const askAgainAfter = 30 * time.Second

// GatesSeen returns the gate with which each peer has last read the site log.
func (s Tables) GatesSeen(ctx context.Context) (map[federation.SiteID]federation.Gate, error) {
	var rows []PeerRow
	if err := s.db.Reader.NewSelect().Model(&rows).Column("peer", "gate").Where("sent > 0").Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the gates of the site log", err)
	}
	gates := map[federation.SiteID]federation.Gate{}
	for _, r := range rows {
		gates[r.Peer] = r.Gate.V
	}
	return gates, nil
}

// ReadLogsAgain makes the logs of all peers due, also those without announced entries.
func (s Tables) ReadLogsAgain(ctx context.Context) error {
	return s.db.Write(ctx, "requesting the logs of all peers", func(ctx context.Context, tx bun.Tx) error {
		inOrder := sqldb.ForUpdate(tx.NewSelect().Model((*PeerRow)(nil)).Column("peer").Order("peer"))
		_, err := tx.NewUpdate().Model((*PeerRow)(nil)).Set("asked_at = NULL").Where("peer IN (?)", inOrder).Exec(ctx)
		return err
	})
}

// UnreadLogs returns the peers whose logs this site has not read to the end since [Tables.ReadLogsAgain].
func (s Tables) UnreadLogs(ctx context.Context) (peers []federation.SiteID, err error) {
	err = s.db.Reader.NewSelect().Model((*PeerRow)(nil)).Column("peer").
		Where("asked_at IS NULL OR waiting OR announced > read_upto").Scan(ctx, &peers)
	return peers, sqldb.Failed("looking for site logs to read", err)
}

// HasReadAll reports whether this site has read the log of a peer as far as the peer has announced it.
func HasReadAll(ctx context.Context, tx bun.IDB, peer federation.SiteID) (bool, error) {
	var rows []PeerRow
	err := tx.NewSelect().Model(&rows).Column("read_upto", "announced").Where("peer = ?", peer).Scan(ctx)
	return len(rows) == 1 && rows[0].Announced != nil && rows[0].Read >= *rows[0].Announced, err
}
