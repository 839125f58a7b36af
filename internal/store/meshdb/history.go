package meshdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TransitionRow is a stored status change of a link or a site.
type TransitionRow struct {
	bun.BaseModel `bun:"table:transitions,alias:t"`
	ID            int64                `bun:"id,pk,autoincrement"`
	What          string               `bun:"what"`
	Kind          federation.EventKind `bun:"kind"`
	Was           string               `bun:"was"`
	Became        string               `bun:"became"`
	Cause         federation.Cause     `bun:"cause"`
	AgeMicros     int64                `bun:"age_us"`
	At            sqldb.Timestamp      `bun:"at"`
}

// Transition returns the change that the row stores.
func (r TransitionRow) Transition() federation.Transition {
	return federation.Transition{
		ID: r.What, From: r.Was, To: r.Became, At: r.At.Time, Cause: r.Cause,
		HeartbeatAgeSeconds: (time.Duration(r.AgeMicros) * time.Microsecond).Seconds(),
	}
}

// saveChanges adds status changes to the history and their events to the outbox. The function "retention" deletes old
// changes from the history.
func saveChanges(ctx context.Context, tx bun.Tx, own federation.SiteID, at time.Time, changes []Change) error {
	if len(changes) == 0 {
		return nil
	}
	rows := make([]TransitionRow, len(changes))
	out := make([]outboxdb.Outgoing, len(changes))
	for i, c := range changes {
		rows[i] = TransitionRow{
			What: c.ID, Kind: c.Kind, Was: c.From, Became: c.To, Cause: c.Cause,
			AgeMicros: int64(c.HeartbeatAgeSeconds * 1e6), At: sqldb.Stamp(c.At),
		}
		out[i] = c.outgoing(own)
	}
	if _, err := tx.NewInsert().Model(&rows).ExcludeColumn("id").Returning("NULL").Exec(ctx); err != nil {
		return err
	}
	return outboxdb.Enqueue(ctx, tx, at, out...)
}

// LinkHistory returns the status changes of a link since the given time, oldest first. If there are more than limit, it
// returns only the newest. The result before is the status before the first returned change. The result known is when
// this site first saw the peer. The error is NotFound if the link is unknown.
func (s Tables) LinkHistory(ctx context.Context, own federation.SiteID, id string, since time.Time,
	limit int) (before federation.LinkStatus, known time.Time, ts []federation.Transition, err error) {
	err = s.db.Read(ctx, "reading the history of "+id, func(ctx context.Context, tx bun.Tx) error {
		link := LinkRow{ID: id}
		err := tx.NewSelect().Model(&link).WherePK().Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "there is no link %q at this site", id)
		}
		if err != nil {
			return err
		}
		peer := SiteRow{ID: link.link().Peer(own)}
		if err := tx.NewSelect().Model(&peer).WherePK().Scan(ctx); err != nil {
			return err
		}
		var rows []TransitionRow
		if err := tx.NewSelect().Model(&rows).Where("what = ?", id).Where("at >= ?", sqldb.Stamp(since)).
			OrderExpr("at DESC, id DESC").Limit(int64(limit)).Scan(ctx); err != nil {
			return err
		}
		known, ts = peer.FirstSeenAt.Time, make([]federation.Transition, len(rows))
		for i, r := range rows {
			ts[len(rows)-1-i] = r.Transition()
		}
		before = link.Status
		if len(ts) > 0 {
			before = federation.LinkStatus(ts[0].From)
		}
		return nil
	})
	return before, known, ts, err
}

// DeleteHistory deletes up to limit status changes of links and sites that are older than the given time. It also
// deletes the incidents that had ended by then.
func (s Tables) DeleteHistory(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting old status changes", func(ctx context.Context, tx bun.Tx) error {
		if _, err := tx.NewDelete().Model((*IncidentRow)(nil)).Where("began_at < ?0 AND ended_at < ?0", sqldb.Stamp(before)).
			Exec(ctx); err != nil {
			return err
		}
		oldest := sqldb.ForUpdateSkipping(tx.NewSelect().Model((*TransitionRow)(nil)).Column("id").
			Where("at < ?", sqldb.Stamp(before)).Order("at").Limit(int64(limit)))
		res, err := tx.NewDelete().Model((*TransitionRow)(nil)).Where("id IN (?)", oldest).Exec(ctx)
		n, err = sqldb.Affected(res, err)
		return err
	})
	return n, err
}
