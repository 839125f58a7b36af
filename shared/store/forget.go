package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ForgetSite deletes a peer and the link to it, and returns the deleted site. It does not delete the alerts, sharing
// gates and pinned key of the peer, nor the history of the link. If the peer sends another heartbeat, it is stored as a
// new peer.
//
// It also ends the offers of cases that the peer has not answered, so that this site can offer these cases again.
func (s *Store) ForgetSite(ctx context.Context, own, peer federation.SiteID, at time.Time) (federation.Site, error) {
	if peer == own {
		return federation.Site{}, fault.New(fault.Conflict, "%s is this site itself, which cannot be deleted", own)
	}
	var row siteRow
	err := s.db.write(ctx, "deleting the site "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		// Sites come before links, as in RecordGossips, which prevents deadlocks.
		err := tx.NewDelete().Model(&row).Where("id = ?", peer).Returning("*").Scan(ctx)
		if errors.Is(err, sql.ErrNoRows) {
			return fault.New(fault.NotFound, "this site does not know the site %q", string(peer))
		}
		if err != nil {
			return err
		}
		if _, err := tx.NewDelete().Model((*linkRow)(nil)).Where("id = ?", federation.LinkID(own, peer)).Exec(ctx); err != nil {
			return err
		}
		if _, err := tx.NewDelete().Model((*violationRow)(nil)).Where("site = ?", peer).Exec(ctx); err != nil {
			return err
		}
		for _, table := range []string{"told_views", "reconciliations", "resends", "delivery_watch", "relayed_peers", "passed_peers", "log_peers"} {
			if _, err := tx.NewDelete().Table(table).Where("peer = ?", peer).Exec(ctx); err != nil {
				return err
			}
		}
		return endOffers(ctx, tx, own, peer, at)
	})
	if err != nil {
		return federation.Site{}, err
	}
	return row.site(own), nil
}
