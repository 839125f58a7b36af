package indicatordb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// endBatch is the number of indicators that one call of [EndOfSite] ends.
const endBatch = 1000

// EndOfSite marks active indicators of a removed site as withdrawn, at this site only. It continues after the
// indicator with the given ID, and returns the last ID that it has changed, or "" if none is left.
//
// The rows keep their order but lose the ID of their entry. So this entry applies again if the site returns and sends
// its log from the start.
func EndOfSite(ctx context.Context, tx bun.Tx, site federation.SiteID, after string,
	at time.Time) (last string, err error) {
	err = logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
		var rows []indicatorRow
		if err := tx.NewSelect().Model(&rows).Where("id > ?", after).Where("site = ?", site).Where("NOT withdrawn").
			Where("until > ?", sqldb.Stamp(at)).Order("id").Limit(endBatch).Scan(ctx); err != nil || len(rows) == 0 {
			return err
		}
		for i := range rows {
			rows[i].end(head, "", at)
		}
		last = rows[len(rows)-1].ID
		return replaceIndicators(ctx, tx, rows)
	})
	return last, err
}

// isForgotten reports whether [EndOfSite] has ended the indicator.
func (r indicatorRow) isForgotten() bool { return r.Withdrawn && r.EntryID == "" }

func (r *indicatorRow) end(head *logdb.Head, entryID string, at time.Time) {
	r.Withdrawn, r.EntryID, r.SearchAt, r.AddedAt = true, entryID, sqldb.Timestamp{}, head.NextArrival(at)
	// A TAXII client accepts the revocation only if it is newer, in milliseconds, than what the client has.
	r.UpdatedAt = sqldb.Stamp(sqldb.Latest(at, r.UpdatedAt.Add(time.Millisecond)))
}

// endedHere replaces the ID of the entry in an indicator that [Tables.EndPeerIndicators] has ended. It sorts after all
// IDs, so the same entry does not apply again.
const endedHere = "~ended"

// EndPeerIndicators ends active indicators of a peer at this site only, and returns them. Only Type and Value of the
// parameter all are used. They stay ended if the peer extends them, as each import of a list does.
func (s Tables) EndPeerIndicators(ctx context.Context, peer federation.SiteID, all []federation.Indicator,
	at time.Time) (ended []federation.Indicator, err error) {
	err = s.db.Write(ctx, "ending indicators of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			stored, err := readIndicators(ctx, tx, peer, all)
			if err != nil {
				return err
			}
			var rows []indicatorRow
			ended = nil
			for _, r := range stored {
				if r.isActive(at) {
					r.end(head, endedHere, at)
					rows, ended = append(rows, r), append(ended, r.indicator())
				}
			}
			if err := nameInAudit(ctx, tx, peer, ended); err != nil {
				return err
			}
			if err := replaceIndicators(ctx, tx, rows); err != nil {
				return err
			}
			return recordDecision(ctx, tx, idsOf(peer, ended), "", at)
		})
	})
	return ended, err
}

// RestartOrders lets each further entry of a peer replace its stored indicators and sightings. A rebuilt site counts
// its entries from 1.
func RestartOrders(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := tx.NewUpdate().Model((*indicatorRow)(nil)).Set("ord = 0").Where("site = ?", peer).Exec(ctx)
	if err == nil {
		_, err = tx.NewUpdate().Model((*sightingRow)(nil)).Set("ord = 0").Where("site = ?", peer).Exec(ctx)
	}
	return err
}
