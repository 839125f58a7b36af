package logdb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sitelog/loggap"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OfferRow is a further position at which one peer reads an entry. It stays, so that a restored peer reads it again.
type OfferRow struct {
	bun.BaseModel `bun:"table:log_offers,alias:lo"`
	EntryID       string            `bun:"entry_id,pk"`
	Peer          federation.SiteID `bun:"peer,pk"`
	Position      int64             `bun:"position"`
}

// moveRow has the end of the log before the first timeline of a day moved there.
type moveRow struct {
	bun.BaseModel `bun:"table:log_moves,alias:lv"`
	Day           sqldb.Timestamp `bun:"day,pk"`
	Position      int64           `bun:"position"`
}

func dayOf(t time.Time) sqldb.Timestamp { return sqldb.Stamp(t.Truncate(24 * time.Hour)) }

// Offer lets one peer read entries at the end of the log, in the given order.
func Offer(ctx context.Context, tx bun.Tx, peer federation.SiteID, entries []Row) error {
	if len(entries) == 0 {
		return nil
	}
	return WithHead(ctx, tx, func(head *Head) error {
		var rows []OfferRow
		isOffered := map[string]bool{}
		for _, e := range entries {
			if !isOffered[e.ID] {
				rows = append(rows, OfferRow{EntryID: e.ID, Peer: peer, Position: head.NextPosition()})
			}
			isOffered[e.ID] = true
		}
		return sqldb.ReplaceAll(ctx, tx, rows, sqldb.ReplaceOn("entry_id, peer", "position"))
	})
}

// HasOffers reports whether [Offer] has given a peer a higher position than after.
func HasOffers(ctx context.Context, tx bun.IDB, peer federation.SiteID, after int64) (bool, error) {
	var last int64
	err := tx.NewSelect().Model((*OfferRow)(nil)).ColumnExpr("COALESCE(MAX(position), 0)").Where("peer = ?", peer).
		Scan(ctx, &last)
	return last > after, err
}

// isLasting selects the entries that a new site reads at any age: all but the timelines of alerts.
const isLasting = "(position > 0 AND (about = about_id OR kind = 'erasure')) IS TRUE"

// Span selects the next entries in the log as one peer reads it.
type Span struct {
	Peer        federation.SiteID
	Floor       int64 // see [loggap.Gaps]
	After, Upto int64
	Limit       int
	WithBody    bool
}

// Rows returns the first entries of the span, each with the position at which the peer reads it.
func (s Span) Rows(ctx context.Context, tx bun.IDB) (all []Row, err error) {
	read := func(after, upto int64, from func(*bun.SelectQuery) (*bun.SelectQuery, bun.Safe)) {
		if err != nil || after >= upto {
			return
		}
		var rows []Row
		q, position := from(tx.NewSelect().Model(&rows).ExcludeColumn("position"))
		if !s.WithBody {
			q = q.ExcludeColumn("body", "key", "signature")
		}
		err = q.ColumnExpr("?", position).Where("? BETWEEN ? AND ?", position, after+1, upto).OrderExpr("?", position).
			Limit(int64(s.Limit)).Scan(ctx)
		all = append(all, rows...)
	}
	read(s.After, min(s.Floor, s.Upto), func(q *bun.SelectQuery) (*bun.SelectQuery, bun.Safe) {
		return q.Where(isLasting), "sl.position"
	})
	read(max(s.After, s.Floor), s.Upto, func(q *bun.SelectQuery) (*bun.SelectQuery, bun.Safe) {
		return q.Where("position > 0"), "sl.position"
	})
	read(s.After, s.Upto, func(q *bun.SelectQuery) (*bun.SelectQuery, bun.Safe) {
		return q.Join("JOIN log_offers AS lo ON lo.entry_id = sl.id").Where("lo.peer = ?", s.Peer), "lo.position"
	})
	slices.SortFunc(all, func(a, b Row) int { return cmp.Compare(a.Position, b.Position) })
	return all[:min(len(all), s.Limit)], err
}

// Timelines returns the entries that have a position and are about alerts with the given IDs at their origins, in the
// order of the log. The rows have only their keys.
func Timelines(ctx context.Context, tx bun.IDB, ids []string) (rows []Row, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	err = tx.NewSelect().Model(&rows).Column("id", "position", "about", "about_site", "about_id").
		Where("about_id IN ?", bun.Tuple(ids)).Scan(ctx)
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Compare(a.Position, b.Position) })
	return slices.DeleteFunc(rows, func(r Row) bool { return r.Position == 0 }), err
}

// Floor returns the highest position that is below all timelines that [ShareEntries] has moved since a time.
func Floor(ctx context.Context, tx bun.IDB, since time.Time) (floor int64, err error) {
	err = tx.NewSelect().Model((*moveRow)(nil)).Where("day >= ?", dayOf(since)).
		ColumnExpr("COALESCE(MIN(position), (SELECT position FROM site_log_head))").Scan(ctx, &floor)
	return floor, err
}

// ShareEntries moves the entries about local alerts to the end of the log if their changes can bring them to peers that
// lack these entries.
func ShareEntries(ctx context.Context, tx bun.IDB, changes ...alertdb.Change) error {
	var ids []string
	var at time.Time
	for _, c := range changes {
		if c.Now.Origin == nil && loggap.ReachesMore(c.Was.Alert(), c.Now) {
			ids, at = append(ids, c.Now.ID), loggap.ChangedAt(c.Now)
		}
	}
	return moveTimelines(ctx, tx, ids, at)
}

// OfferTimeline is [ShareEntries] for one local alert and a [sqldb.Pipe], which it flushes only if necessary.
func OfferTimeline(ctx context.Context, p *sqldb.Pipe, before, after federation.Alert) error {
	if after.Origin != nil || !loggap.ReachesMore(before, after) {
		return nil
	}
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	return moveTimelines(ctx, tx, []string{after.ID}, loggap.ChangedAt(after))
}

func moveTimelines(ctx context.Context, tx bun.IDB, ids []string, at time.Time) error {
	if len(ids) == 0 {
		return nil
	}
	about := func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Where("about_id IN ?", bun.Tuple(ids)).Where("about_site = ''")
	}
	return WithHead(ctx, tx, func(head *Head) error {
		first := moveRow{Day: dayOf(at), Position: head.Position}
		if _, err := tx.NewInsert().Model(&first).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
			return err
		}
		return Move(ctx, tx, head, about)
	})
}
