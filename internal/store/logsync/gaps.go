package logsync

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxLogStep is the highest number of positions by which a peer may be ahead of the site log. A site that has restored
// a backup is behind its peers.
const maxLogStep = 1_000_000_000

// findGaps adds the tasks for the entries that a peer may lack although it has passed or will skip them.
func findGaps(ctx context.Context, tx bun.Tx, row *logdb.PeerRow, q EntriesRequest, gate federation.Gate,
	at time.Time) (err error) {
	g := gapsOf(row, gate)
	switch {
	case q.After > row.Sent:
		err = noteRestore(ctx, tx, row, q.After, at)
	case row.Sent == 0:
		err = noteJoin(ctx, tx, row, q.Period, at)
	default:
		g.Confirm(q.After, g.AskedAt)
	}
	if q.Recovery != row.Returned && q.Recovery != 0 { // the peer has restored an older database
		if row.Returned < q.Loss.Previous {
			q.Loss.After = 0
		}
		g.StartReturn(q.Loss.After)
		row.Returned = q.Recovery
	}
	if err != nil {
		return err
	}
	if err := changeGate(ctx, tx, row, gate, at); err != nil {
		return err
	}
	g.Confirm(q.After, at)
	return nil
}

// changeGate sets the gate of a peer, and adds the tasks for it. An upgraded peer has also passed the entries that this
// site forwards in place of their origin, so these get new positions.
func changeGate(ctx context.Context, tx bun.Tx, row *logdb.PeerRow, gate federation.Gate, at time.Time) error {
	isUpgraded := row.Gate.V.IsForOlderPeer() && !gate.IsForOlderPeer()
	row.Gaps.V.ChangeGate(row.Gate.V, gate, row.Sent, at)
	row.Gate.V = gate
	if !isUpgraded {
		return nil
	}
	return logdb.ResetForwarded(ctx, tx, "forward_position BETWEEN ? AND ? AND kind <> ?",
		row.Gaps.V.HeldAfter+1, row.Sent, federation.EntryErasure)
}

// gapsOf returns the gaps of a peer, and sets its first gate.
func gapsOf(row *logdb.PeerRow, gate federation.Gate) *loggap.Gaps {
	if row.Sent == 0 && row.Gate.V.Equal(federation.Gate{}) {
		row.Gate.V = gate
	}
	if row.Gaps.V.AskedAt.IsZero() { // version 0.5.0 and older do not store the position of a request
		row.Gaps.V.Confirmed = row.Sent
	}
	return &row.Gaps.V
}

// noteJoin lets a new peer skip the timelines of the alerts that are too old for it.
func noteJoin(ctx context.Context, tx bun.Tx, row *logdb.PeerRow, period time.Duration, at time.Time) error {
	joinedAt, isKnown, err := meshdb.FirstSeen(ctx, tx, row.Peer)
	if err != nil {
		return err
	}
	if !isKnown || joinedAt.After(at) {
		joinedAt = at
	}
	var oldest sqldb.Timestamp
	err = tx.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr("min(updated_at)").Scan(ctx, &oldest)
	since := loggap.Since(joinedAt, period)
	if err != nil || oldest.IsZero() || !oldest.Before(since) {
		return err
	}
	floor, err := logdb.Floor(ctx, tx, since)
	row.Gaps.V.Join(floor, row.Gate.V, since, at)
	return err
}

// noteRestore handles a peer that has read the log beyond all that this site knows to have sent. This site has then
// restored an older database, and may have used these positions again.
func noteRestore(ctx context.Context, tx bun.Tx, row *logdb.PeerRow, read int64, at time.Time) error {
	g := &row.Gaps.V
	g.Tasks = append(g.Tasks, loggap.Task{Kind: loggap.Range, After: g.Confirmed, Upto: read})
	g.ForgetGates(at)
	g.Loss = loggap.Loss{After: g.Confirmed, Previous: row.Recovery}
	row.Sent, row.Recovery = read, at.UnixMicro()
	// Ask the peer now for the lost entries, even if its log has not changed.
	row.AskedAt, row.Waiting = sqldb.Timestamp{}, false
	return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		if read > head.Position+maxLogStep {
			return fault.New(fault.Invalid, "%s claims to have read the site log up to position %d", row.Peer, read)
		}
		head.SkipTo(read)
		return logdb.ResetForwarded(ctx, tx, "forward_position BETWEEN ? AND ?", g.Confirmed+1, read)
	})
}

// OfferEntries stores the changed gate of a peer. If the gate admits more, the peer is prompted to read the log.
func (s Tables) OfferEntries(ctx context.Context, peer federation.SiteID, gate federation.Gate, at time.Time) error {
	return s.db.Write(ctx, "offering entries to "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		row, err := logdb.LockPeer(ctx, tx, peer)
		if err != nil {
			return err
		}
		g := gapsOf(row, gate)
		if err := changeGate(ctx, tx, row, gate, at); err != nil {
			return err
		}
		if err := logdb.SavePeer(ctx, tx, row); err != nil || len(g.Tasks) == 0 {
			return err
		}
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			head.Advance(at)
			return nil
		})
	})
}
