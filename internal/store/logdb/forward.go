package logdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// forwardBatch is the number of entries of one origin that [Tables.ForwardEntries] offers at once.
const forwardBatch = 1000

// neededBelow is a position in the log of the origin of an entry. A peer that has read less may lack the entry.
// Indicators and erasures have the highest value, because a site that joins needs them too.
const neededBelow = `(CASE WHEN about = about_id OR kind = 'erasure' OR origin_position = 0 THEN ` + always + `
	ELSE origin_position END)`

const always = "9000000000000000000"

// unforwarded selects the IDs of the newest entries about the alerts and indicators of an origin that have no
// [Row.ForwardPosition], and that a peer may lack.
func unforwarded(tx bun.IDB, n audience.Need) *bun.SelectQuery {
	q := tx.NewSelect().Model((*Row)(nil)).Column("id").Where("forward_position = 0 AND about_site <> ''").
		Where("about_site = ?", n.Origin).Where(neededBelow+" > ?", n.Read).
		Where("origin_position = 0 OR origin_position > ?", n.ReadByAll).
		Where("tlp IN ?", bun.Tuple(federation.ShareableTLPs())).OrderExpr(neededBelow + " DESC, id DESC")
	if n.Author != "" {
		return q.Where(neededBelow+" = "+always).Where("site = ? OR kind = ?", n.Author, federation.EntryErasure)
	}
	if len(n.Reached) > 0 {
		return q.Where("origin_position > 0 OR site NOT IN ?", bun.Tuple(n.Reached))
	}
	return q
}

// HasUnforwarded reports whether [Tables.ForwardEntries] has work.
func (s Tables) HasUnforwarded(ctx context.Context, origin federation.SiteID) (bool, error) {
	return s.HasUnforwardedAfter(ctx, audience.Need{Origin: origin})
}

// HasUnforwardedAfter reports whether [Tables.ForwardAfter] has work.
func (s Tables) HasUnforwardedAfter(ctx context.Context, n audience.Need) (bool, error) {
	var ids []string
	err := unforwarded(s.db.Reader, n).Limit(1).Scan(ctx, &ids)
	return len(ids) > 0, sqldb.Failed("looking for entries to forward", err)
}

// ForwardEntries is [Tables.ForwardAfter] for peers that have read nothing.
func (s Tables) ForwardEntries(ctx context.Context, origin federation.SiteID) error {
	return s.ForwardAfter(ctx, audience.Need{Origin: origin})
}

// ForwardAfter offers the peers the next entries about the alerts and indicators of an origin that is away, the newest
// first. Each request selects the entries for its peer.
func (s Tables) ForwardAfter(ctx context.Context, n audience.Need) error {
	return s.db.Write(ctx, "forwarding the entries of "+string(n.Origin), func(ctx context.Context, tx bun.Tx) error {
		return WithHead(ctx, tx, func(head *Head) error {
			var rows []Row
			err := sqldb.ForUpdateSkipping(unforwarded(tx, n).Limit(forwardBatch)).Scan(ctx, &rows)
			if err != nil || len(rows) == 0 {
				return err
			}
			for i := range rows {
				rows[i].ForwardPosition = head.NextPosition()
			}
			return sqldb.UpdateAll(ctx, tx, rows, "forward_position")
		})
	})
}

// EndForwarding ends a batch of the offers of [Tables.ForwardAfter] that no peer needs, and reports whether there was
// any. This keeps the work of [ResetForwarded] small.
func (s Tables) EndForwarding(ctx context.Context, origin federation.SiteID, read int64) (bool, error) {
	doing := "ending the offers in place of " + string(origin)
	var ids []string
	err := s.db.Reader.NewSelect().Model((*Row)(nil)).Column("id").Where("forward_position <> 0").
		Where("about_site = ?", origin).Where(neededBelow+" <= ?", read).OrderExpr(neededBelow).Limit(forwardBatch).
		Scan(ctx, &ids)
	if err != nil || len(ids) == 0 {
		return false, sqldb.Failed(doing, err)
	}
	return true, s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		return ResetForwarded(ctx, tx, "id IN ?", bun.Tuple(ids))
	})
}

// ResetForwarded ends the offers of the entries that match a condition. While their origin is away, they get new
// positions, so that peers which have skipped them read them.
func ResetForwarded(ctx context.Context, tx bun.IDB, condition string, args ...any) error {
	if err := Lock(ctx, tx); err != nil {
		return err
	}
	_, err := tx.NewUpdate().Model((*Row)(nil)).Set("forward_position = 0").Where("forward_position > 0").
		Where(condition, args...).Exec(ctx)
	return err
}

// SaveOriginPosition stores that the log of an origin has the given entries up to a position. The origin sends them to
// the other sites, so this site offers only the erasures.
func SaveOriginPosition(ctx context.Context, tx bun.IDB, origin federation.SiteID, ids []string, position int64) error {
	if len(ids) == 0 || origin == "" {
		return nil
	}
	_, err := tx.NewUpdate().Model((*Row)(nil)).Set("origin_position = ?", position).Set("forward_position = 0").
		Where("id IN ?", bun.Tuple(ids)).Where("about_site = ?", origin).Where("kind <> ?", federation.EntryErasure).Exec(ctx)
	return err
}

// HasNewErasures reports whether this site has received an erasure that it has not examined yet.
func HasNewErasures(ctx context.Context, tx bun.IDB) (bool, error) {
	return tx.NewSelect().Model((*ErasureRow)(nil)).Where("due_at IS NOT NULL").
		Where("due_at <= ?", sqldb.Stamp(dueAtOnce)).Where("target = ''").Exists(ctx)
}

// HasNewErasures reports whether this site has received an erasure that it has not examined yet.
func (s Tables) HasNewErasures(ctx context.Context) (bool, error) {
	has, err := HasNewErasures(ctx, s.db.Reader)
	return has, sqldb.Failed("looking for erasures", err)
}
