package store

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxLogStep is the highest number of positions by which a peer may be ahead of the site log. A site that has restored
	// a backup is behind its peers.
	maxLogStep = 1_000_000_000
	// logPageRows is the number of entries that are read at once for a page.
	logPageRows = 100
	// maxLogScan is the highest number of entries that are examined for one page.
	maxLogScan = 100 * logPageRows
)

// logPeerRow says how far this site has read the log of a peer, and how far the peer has read the log of this site.
type logPeerRow struct {
	bun.BaseModel `bun:"table:log_peers,alias:lp"`
	Peer          federation.SiteID         `bun:"peer,pk"`
	Read          int64                     `bun:"read_upto"`
	Announced     *int64                    `bun:"announced"`
	AskedAt       timestamp                 `bun:"asked_at"`
	Waiting       bool                      `bun:"waiting"` // the last request has no answer yet
	Recovery      int64                     `bun:"recovery"`
	Sent          int64                     `bun:"sent"`
	Gate          document[federation.Gate] `bun:"gate"`
	Returned      int64                     `bun:"returned"`
}

// lockLogPeer locks and returns the row of a peer. It creates a missing row.
func lockLogPeer(ctx context.Context, tx bun.Tx, peer federation.SiteID) (*logPeerRow, error) {
	row := &logPeerRow{Peer: peer}
	if _, err := insert(ctx, tx, row); err != nil {
		return nil, err
	}
	return row, forUpdate(tx.NewSelect().Model(row).WherePK()).Scan(ctx)
}

// saveLogPeer writes a row that [lockLogPeer] has returned.
func saveLogPeer(ctx context.Context, tx bun.Tx, row *logPeerRow) error { return update(ctx, tx, row) }

// deleteLogPeer deletes how far this site and a peer have read each other's log.
func deleteLogPeer(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := tx.NewDelete().Model((*logPeerRow)(nil)).Where("peer = ?", peer).Exec(ctx)
	return err
}

// EntriesRequest asks for the next entries of a site log.
type EntriesRequest struct {
	After    int64 // position up to which the peer has read the log
	Recovery int64 // a new value asks for the return of entries that the peer has lost
}

// EntriesPage is one page of a site log.
type EntriesPage struct {
	Entries []federation.Entry
	Upto    int64 // position after this page
	More    bool  // another page follows
}

// EntriesFor returns the next entries of the site log that a peer may have. The parameter gate is the present gate for the
// peer, and limit is the maximum size of the page in bytes. The function sign adds the signature to an entry of this site
// that has none yet.
//
// It also notices if this site or the peer has restored an older database, and if the gate has changed. Entries that the
// peer may lack then get new positions. docs/site-log.md describes the protocol.
func (s *Store) EntriesFor(ctx context.Context, own, peer federation.SiteID, q EntriesRequest, gate federation.Gate,
	at time.Time, limit int, sign func(*federation.Entry)) (page EntriesPage, err error) {
	err = s.db.write(ctx, "reading the site log for "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := lockLogPeer(ctx, tx, peer)
		if err != nil {
			return err
		}
		if err := offerAgain(ctx, tx, row, q, gate, at); err != nil {
			return err
		}
		if page, err = readLogPage(ctx, tx, own, peer, q.After, gate, limit, sign); err != nil {
			return err
		}
		row.Sent = max(row.Sent, page.Upto)
		return saveLogPeer(ctx, tx, row)
	})
	if err != nil {
		return EntriesPage{}, err
	}
	return page, nil
}

// offerAgain gives new positions to the entries that a peer may lack although it has read the log beyond them.
func offerAgain(ctx context.Context, tx bun.Tx, row *logPeerRow, q EntriesRequest, gate federation.Gate, at time.Time) error {
	restored, returns, changed := q.After > row.Sent, q.Recovery != row.Returned, !gate.Equal(row.Gate.V)
	if row.Sent == 0 && changed { // the peer has not read anything yet
		row.Gate.V, changed = gate, false
	}
	if !restored && !returns && !changed {
		return nil
	}
	return withLogHead(ctx, tx, func(head *logHeadRow) error {
		if q.After > head.Position+maxLogStep {
			return errAhead(row.Peer, q.After)
		}
		if restored { // this site has restored an older database, and its peers have read positions that it gives again
			head.skipTo(q.After)
			err := moveEntries(ctx, tx, head, func(read *bun.SelectQuery) *bun.SelectQuery {
				return read.Where("position > 0").Where("position <= ?", q.After)
			})
			if err != nil {
				return err
			}
			row.Sent, row.Recovery = q.After, at.UnixMicro()
			// Ask the peer now for the lost entries, even if its log has not changed.
			row.AskedAt, row.Waiting = timestamp{}, false
		}
		if returns { // the peer has restored an older database
			err := moveEntries(ctx, tx, head, func(q *bun.SelectQuery) *bun.SelectQuery {
				return q.Where("site = ? OR about_site = ?", row.Peer, row.Peer)
			})
			if err != nil {
				return err
			}
			row.Returned = q.Recovery
		}
		if changed {
			if err := offerAdmitted(ctx, tx, head, row.Gate.V, gate); err != nil {
				return err
			}
			row.Gate.V = gate
		}
		return nil
	})
}

// offerAdmitted gives new positions to the entries about alerts that a new gate admits and the previous gate did not.
func offerAdmitted(ctx context.Context, tx bun.Tx, head *logHeadRow, before, now federation.Gate) error {
	for after := ""; ; {
		var ids []string // of the alerts with entries
		if err := tx.NewSelect().Distinct().Model((*entryRow)(nil)).Column("about_id").Where("about_site = ''").Where("about <> about_id").
			Where("position > 0").Where("about_id > ?", after).Order("about_id").Limit(logPageRows).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		after = ids[len(ids)-1]
		alerts, err := gateColumns(ctx, tx, ids)
		if err != nil {
			return err
		}
		var admitted []string
		for id, a := range alerts {
			if isAdmitted(now, a) && !isAdmitted(before, a) {
				admitted = append(admitted, id)
			}
		}
		if len(admitted) == 0 {
			continue
		}
		if err := moveEntries(ctx, tx, head, func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("about_site = ''").Where("about_id IN ?", bun.Tuple(admitted))
		}); err != nil {
			return err
		}
	}
}

// StoreEntries stores a page of the log of a peer and returns the entries that are new. The parameter after is the position
// that was requested. If another replica has stored the page meanwhile, the result is empty. The function accept returns
// an error for each entry that the peer must not send; such entries are skipped.
func (s *Store) StoreEntries(ctx context.Context, own, peer federation.SiteID, after int64, page EntriesPage, at time.Time,
	accept func(e federation.Entry, highestOrder int64) error) (stored []federation.Entry, err error) {
	err = s.db.write(ctx, "storing the site log of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := lockLogPeer(ctx, tx, peer)
		if err != nil || row.Read != after {
			return err
		}
		if len(page.Entries) > 0 {
			// The lock comes before the existing entries are read, because another peer may send the same ones.
			err := withLogHead(ctx, tx, func(head *logHeadRow) (err error) {
				stored, err = storeEntries(ctx, tx, head, own, page.Entries, at, accept)
				return err
			})
			if err != nil {
				return err
			}
		}
		if row.Read, row.Waiting = page.Upto, false; row.Announced == nil || *row.Announced < page.Upto {
			row.Announced = &page.Upto
		}
		if err := saveLogPeer(ctx, tx, row); err != nil || len(stored) == 0 {
			return err
		}
		return enqueueTimelineEvents(ctx, tx, own, stored, at)
	})
	if err != nil {
		return nil, err
	}
	return stored, nil
}

// storeEntries stores the accepted entries that are new, applies them to indicators, cases and policies, and returns
// them.
func storeEntries(ctx context.Context, tx bun.Tx, head *logHeadRow, own federation.SiteID, entries []federation.Entry,
	at time.Time, accept func(federation.Entry, int64) error) (stored []federation.Entry, err error) {
	ids, abouts := make([]string, len(entries)), make([]string, len(entries))
	for i, e := range entries {
		ids[i], abouts[i] = e.ID, entryRowOf(own, e).AboutID
	}
	var known []string
	if err := tx.NewSelect().Model((*entryRow)(nil)).Column("id").Where("id IN ?", bun.Tuple(ids)).Scan(ctx, &known); err != nil {
		return nil, err
	}
	orders, err := highestOrders(ctx, tx, distinct(abouts))
	if err != nil {
		return nil, err
	}
	var rows []entryRow
	for _, e := range entries {
		if slices.Contains(known, e.ID) || accept(e, orders[e.About]) != nil {
			continue
		}
		known, orders[e.About] = append(known, e.ID), max(orders[e.About], e.Order)
		rows, stored = append(rows, entryRowOf(own, e)), append(stored, e)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	present, err := alertsPresent(ctx, tx, rows)
	if err != nil {
		return nil, err
	}
	for i, r := range rows {
		if !present[r.About] {
			rows[i].StrayAt = strayTime(stored[i], at)
		}
		// Only the origin forwards entries about its alerts, because only the origin knows its gates.
		if r.Site == own || r.AboutSite == "" && r.About != r.AboutID {
			rows[i].Position = head.nextPosition()
		}
	}
	if err := insertEntries(ctx, tx, rows); err != nil {
		return nil, err
	}
	if err := applyIndicators(ctx, tx, head, own, stored, at); err != nil {
		return nil, err
	}
	if err := applyToCases(ctx, tx, head, own, stored, at); err != nil {
		return nil, err
	}
	return stored, endOldPolicies(ctx, tx, stored, at)
}

// highestOrders returns the highest order of the existing entries, by [federation.Entry.About].
func highestOrders(ctx context.Context, tx bun.IDB, aboutIDs []string) (map[string]int64, error) {
	var rows []entryRow
	err := tx.NewSelect().Model(&rows).Column("about").ColumnExpr("MAX(ord) AS ord").Where("about_id IN ?", bun.Tuple(aboutIDs)).
		Group("about").Scan(ctx)
	orders := map[string]int64{}
	for _, r := range rows {
		orders[r.About] = r.Order
	}
	return orders, err
}

// enqueueTimelineEvents adds an event to the outbox for each stored alert whose timeline has new entries.
func enqueueTimelineEvents(ctx context.Context, tx bun.Tx, own federation.SiteID, entries []federation.Entry, at time.Time) error {
	last := map[string]string{} // ID of the last entry by the dedup hash of the alert, or by its ID
	for _, e := range entries {
		switch origin, id, isAlert := e.Alert(); {
		case !isAlert:
		case origin == own:
			last[id] = e.ID
		default:
			last[federation.ReplayHash(origin, id)] = e.ID
		}
	}
	if len(last) == 0 {
		return nil
	}
	keys := bun.Tuple(slices.Sorted(maps.Keys(last)))
	var rows []alertRow
	if err := tx.NewSelect().Model(&rows).Where("id IN ?", keys).WhereOr("dedup_hash IN ?", keys).Scan(ctx); err != nil {
		return err
	}
	var out []Outgoing
	for _, r := range rows {
		a := r.alert()
		entry := last[a.ID]
		if a.Origin != nil {
			entry = last[a.DedupHash]
		}
		event := federation.Event{Kind: federation.AlertUpdated, At: stamp(at).Time, Alert: &a}
		out = append(out, EventMessage(own, event, a.ID, entry))
	}
	return enqueue(ctx, tx, at, out...)
}

// LogPosition returns the highest position in the site log.
func (s *Store) LogPosition(ctx context.Context) (int64, error) {
	head := logHeadRow{One: 1}
	err := s.db.reader.NewSelect().Model(&head).WherePK().Scan(ctx)
	return head.Position, failed("reading the position of the site log", err)
}

// AnnounceLog reports whether the site log has new entries since the last call that returned true. Only one replica gets
// true for them.
func (s *Store) AnnounceLog(ctx context.Context) (bool, error) {
	head := logHeadRow{One: 1}
	if err := s.db.reader.NewSelect().Model(&head).WherePK().Scan(ctx); err != nil || head.Position == head.Announced {
		return false, failed("reading the position of the site log", err)
	}
	isFirst, err := changed(s.db.writer.NewUpdate().Model((*logHeadRow)(nil)).Set("announced = ?", head.Position).
		Where("one = 1").Where("announced = ?", head.Announced).Exec(ctx))
	return isFirst, failed("announcing the site log", err)
}

// RecordLogPositions stores the positions that peers have announced, and reports whether there are entries to read. The
// heartbeat shows that the peer is reachable, so a request without an answer no longer delays the next one.
func (s *Store) RecordLogPositions(ctx context.Context, announced map[federation.SiteID]int64) (isBehind bool, err error) {
	if len(announced) == 0 {
		return false, nil
	}
	peers := slices.Sorted(maps.Keys(announced))
	var rows []logPeerRow
	if err := s.db.reader.NewSelect().Model(&rows).Column("peer", "read_upto", "announced", "waiting").Where("peer IN ?", bun.Tuple(peers)).Scan(ctx); err != nil {
		return false, failed("reading the positions of site logs", err)
	}
	known := map[federation.SiteID]logPeerRow{}
	for _, r := range rows {
		known[r.Peer] = r
	}
	var changed []logPeerRow
	for _, p := range peers {
		position := announced[p]
		r := known[p]
		isBehind = isBehind || r.Read != position
		if r.Announced == nil || *r.Announced != position || r.Waiting {
			changed = append(changed, logPeerRow{Peer: p, Announced: &position})
		}
	}
	if len(changed) == 0 {
		return isBehind, nil
	}
	err = s.db.write(ctx, "recording the positions of site logs", func(ctx context.Context, tx bun.Tx) error {
		for i := range changed {
			if _, err := tx.NewInsert().Model(&changed[i]).On("CONFLICT (peer) DO UPDATE").Set("announced = EXCLUDED.announced").Set("waiting = EXCLUDED.waiting").Exec(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return isBehind, err
}

// LogRead says from which position this site reads the log of a peer.
type LogRead struct {
	Peer     federation.SiteID
	After    int64
	Recovery int64
}

// ClaimLog returns the peer whose log this site has to read next, or ok = false if there is none. That is the peer that has
// waited longest, among those that have announced new entries and those that were not asked for an hour. Each result is
// returned to one replica only. Over all replicas, ClaimLog returns at most perSecond results per second.
func (s *Store) ClaimLog(ctx context.Context, at time.Time, perSecond int) (read LogRead, ok bool, err error) {
	recent, err := s.db.reader.NewSelect().Model((*logPeerRow)(nil)).Where("asked_at > ?", stamp(at.Add(-time.Second))).
		Where("asked_at <= ?", stamp(at)).Count(ctx)
	if err != nil || int(recent) >= perSecond {
		return LogRead{}, false, failed("looking for site logs to read", err)
	}
	var row logPeerRow
	err = s.db.reader.NewSelect().Model(&row).Where("announced IS NOT NULL").
		WhereGroup(" AND ", func(q *bun.SelectQuery) *bun.SelectQuery {
			return q.Where("announced <> read_upto AND (NOT waiting OR asked_at < ?)", stamp(at.Add(-askAgainAfter))).
				WhereOr("asked_at IS NULL").WhereOr("asked_at < ?", stamp(at.Add(-time.Hour)))
		}).OrderExpr("asked_at IS NOT NULL, asked_at, peer").Limit(1).Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		return LogRead{}, false, nil
	}
	if err != nil {
		return LogRead{}, false, failed("looking for site logs to read", err)
	}
	q := s.db.writer.NewUpdate().Model((*logPeerRow)(nil)).Set("asked_at = ?", stamp(at)).Set("waiting = ?", true).Where("peer = ?", row.Peer)
	if row.AskedAt.IsZero() {
		q = q.Where("asked_at IS NULL")
	} else {
		q = q.Where("asked_at = ?", row.AskedAt)
	}
	ok, err = changed(q.Exec(ctx))
	return LogRead{row.Peer, row.Read, row.Recovery}, ok, failed("claiming the site log of "+string(row.Peer), err)
}

// askAgainAfter is the time after which the log of a peer that did not answer is requested again, unless a heartbeat of the
// peer arrives before.
const askAgainAfter = 30 * time.Second

// GatesSeen returns the gate with which each peer has last read the site log.
func (s *Store) GatesSeen(ctx context.Context) (map[federation.SiteID]federation.Gate, error) {
	var rows []logPeerRow
	if err := s.db.reader.NewSelect().Model(&rows).Column("peer", "gate").Where("sent > 0").Scan(ctx); err != nil {
		return nil, failed("reading the gates of the site log", err)
	}
	gates := map[federation.SiteID]federation.Gate{}
	for _, r := range rows {
		gates[r.Peer] = r.Gate.V
	}
	return gates, nil
}

// OfferEntries gives new positions to the entries that a changed gate admits, so that the peer reads them.
func (s *Store) OfferEntries(ctx context.Context, peer federation.SiteID, gate federation.Gate, at time.Time) error {
	return s.db.write(ctx, "offering entries to "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := lockLogPeer(ctx, tx, peer)
		if err != nil {
			return err
		}
		if err := offerAgain(ctx, tx, row, EntriesRequest{After: row.Sent, Recovery: row.Returned}, gate, at); err != nil {
			return err
		}
		return saveLogPeer(ctx, tx, row)
	})
}
