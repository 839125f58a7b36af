package deliverydb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// excludedRow says that a peer has a local alert which its gate has excluded later.
type excludedRow struct {
	bun.BaseModel `bun:"table:excluded_alerts,alias:ex"`
	AlertID       string            `bun:"alert_id,pk"`
	Peer          federation.SiteID `bun:"peer,pk"`
}

// RecordExcluded stores that a peer has local alerts that its gate excludes. It writes only if that is new.
func (s Tables) RecordExcluded(ctx context.Context, peer federation.SiteID, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	var known []string
	err := s.db.Reader.NewSelect().Model((*excludedRow)(nil)).Column("alert_id").Where("alert_id IN ?", bun.Tuple(ids)).
		Where("peer = ?", peer).Scan(ctx, &known)
	var rows []excludedRow
	for _, id := range ids {
		if !slices.Contains(known, id) {
			rows = append(rows, excludedRow{AlertID: id, Peer: peer})
		}
	}
	if err == nil && len(rows) > 0 {
		_, err = s.db.Writer.NewInsert().Model(&rows).On("CONFLICT DO NOTHING").Exec(ctx)
	}
	return sqldb.Failed("storing the excluded alerts of "+string(peer), err)
}

// CountExcluded counts the alerts of [Tables.RecordExcluded] that were raised since a time, by peer.
func (s Tables) CountExcluded(ctx context.Context, since time.Time) (map[federation.SiteID][]SharedGroup, error) {
	const doing = "counting the excluded alerts of the peers"
	if exists, err := s.db.Reader.NewSelect().Model((*excludedRow)(nil)).Exists(ctx); err != nil || !exists {
		return nil, sqldb.Failed(doing, err)
	}
	var rows []struct {
		SharedGroup
		Peer federation.SiteID `bun:"peer"`
	}
	err := countGroups(s.db.Reader.NewSelect(), since).ColumnExpr("ex.peer").
		Join("JOIN excluded_alerts AS ex ON ex.alert_id = a.id").GroupExpr("ex.peer").Scan(ctx, &rows)
	groups := map[federation.SiteID][]SharedGroup{}
	for _, r := range rows {
		groups[r.Peer] = append(groups[r.Peer], r.SharedGroup)
	}
	return groups, sqldb.Failed(doing, err)
}

// DeleteExcluded deletes which peers have the given alerts.
func DeleteExcluded(ctx context.Context, tx bun.Tx, ids []string) error {
	_, err := tx.NewDelete().Model((*excludedRow)(nil)).Where("alert_id IN ?", bun.Tuple(ids)).Exec(ctx)
	return err
}
