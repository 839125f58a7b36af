package upkeep

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/casedb"
	"github.com/auroramesh/auroramesh/shared/store/internal/deliverydb"
	"github.com/auroramesh/auroramesh/shared/store/internal/logdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/meshdb"
)

// ForgetSite deletes a peer and the link to it, and returns the deleted site. It does not delete the alerts, sharing
// gates and pinned key of the peer, nor the history of the link. If the peer sends another heartbeat, it is stored as a
// new peer.
//
// It also ends the offers of cases that the peer has not answered, so that this site can offer these cases again.
func (s Tables) ForgetSite(ctx context.Context, own, peer federation.SiteID, at time.Time) (federation.Site, error) {
	if peer == own {
		return federation.Site{}, fault.New(fault.Conflict, "%s is this site itself, which cannot be deleted", own)
	}
	var deleted federation.Site
	err := s.db.Write(ctx, "deleting the site "+string(peer), func(ctx context.Context, tx bun.Tx) (err error) {
		if deleted, err = meshdb.DeleteSite(ctx, tx, own, peer); err != nil {
			return err
		}
		if err := deliverydb.DeletePeer(ctx, tx, peer); err != nil {
			return err
		}
		if err := logdb.DeletePeer(ctx, tx, peer); err != nil {
			return err
		}
		return casedb.EndOffers(ctx, tx, own, peer, at)
	})
	if err != nil {
		return federation.Site{}, err
	}
	return deleted, nil
}
