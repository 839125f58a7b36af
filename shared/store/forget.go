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
	var deleted federation.Site
	err := s.db.write(ctx, "deleting the site "+string(peer), func(ctx context.Context, tx bun.Tx) (err error) {
		if deleted, err = deleteSite(ctx, tx, own, peer); err != nil {
			return err
		}
		if err := deleteDeliveries(ctx, tx, peer); err != nil {
			return err
		}
		if err := deleteLogPeer(ctx, tx, peer); err != nil {
			return err
		}
		return endOffers(ctx, tx, own, peer, at)
	})
	if err != nil {
		return federation.Site{}, err
	}
	return deleted, nil
}

// deleteSite deletes a peer with its link, its violations and its routes, and returns it. The error is NotFound if the
// peer is unknown.
func deleteSite(ctx context.Context, tx bun.Tx, own, peer federation.SiteID) (federation.Site, error) {
	var row siteRow
	err := tx.NewDelete().Model(&row).Where("id = ?", peer).Returning("*").Scan(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		return federation.Site{}, fault.New(fault.NotFound, "this site does not know the site %q", string(peer))
	}
	if err != nil {
		return federation.Site{}, err
	}
	_, err = deleteInOrder(ctx,
		tx.NewDelete().Model((*linkRow)(nil)).Where("id = ?", federation.LinkID(own, peer)),
		tx.NewDelete().Model((*violationRow)(nil)).Where("site = ?", peer),
		tx.NewDelete().Model((*sentViewRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*relayedRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*forwardingRow)(nil)).Where("peer = ?", peer),
	)
	return row.site(own), err
}

// deleteDeliveries deletes the reconciliations, resends and delivery watches of a peer.
func deleteDeliveries(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := deleteInOrder(ctx,
		tx.NewDelete().Model((*reconciliationRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*resendRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*watchRow)(nil)).Where("peer = ?", peer),
	)
	return err
}
