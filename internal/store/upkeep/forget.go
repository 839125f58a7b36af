package upkeep

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ForgetSite deletes a peer and the link to it, and returns the deleted site. It does not delete the alerts, sharing
// gates and pinned key of the peer, nor the history of the link. If the peer sends another heartbeat, it is stored as a
// new peer.
//
// It also ends the offers of cases that the peer has not answered, so that this site can offer these cases again.
//
// The indicators of the peer end at this site. There can be many, so they end in further transactions. If some are
// left from an earlier call, ForgetSite ends them and returns a site with only the ID, although the site is unknown.
func (s Tables) ForgetSite(ctx context.Context, own, peer federation.SiteID, at time.Time) (federation.Site, error) {
	if peer == own {
		return federation.Site{}, fault.New(fault.Conflict, "%s is this site itself, which cannot be deleted", own)
	}
	isKnown, err := s.db.Reader.NewSelect().Model((*meshdb.SiteRow)(nil)).Where("id = ?", peer).Exists(ctx)
	if err != nil {
		return federation.Site{}, sqldb.Failed("reading the site "+string(peer), err)
	}
	if !isKnown { // the result is open until the remains are deleted, so the gateway records it
		ctx = access.WithChangeRecord(ctx, nil)
	}
	var deleted federation.Site
	err = s.db.Write(ctx, "deleting the site "+string(peer), func(ctx context.Context, tx bun.Tx) (err error) {
		if deleted, err = deletePeer(ctx, tx, own, peer, at); err != nil {
			return err
		}
		return audiencedb.Forget(ctx, tx, peer)
	})
	if err != nil {
		return federation.Site{}, err
	}
	switch hadIndicators, err := s.endIndicators(ctx, peer, at); {
	case err != nil:
		return federation.Site{}, err
	case deleted.ID != "":
		return deleted, nil
	case hadIndicators:
		return federation.Site{
			ID: peer, Name: string(peer), Tier: federation.Secondary, Status: federation.Offline,
			Exchange: federation.ExchangeDirect, FirstSeenAt: at.UTC(),
		}, nil
	}
	return federation.Site{}, fault.New(fault.NotFound, "this site does not know the site %q", string(peer))
}

// deletePeer deletes a peer with the state of the exchange with it. It returns the zero value if the peer is unknown.
func deletePeer(ctx context.Context, tx bun.Tx, own, peer federation.SiteID, at time.Time) (federation.Site, error) {
	deleted, err := meshdb.DeleteSite(ctx, tx, own, peer)
	if err != nil {
		return deleted, err
	}
	if err := deliverydb.DeletePeer(ctx, tx, peer); err != nil {
		return deleted, err
	}
	if err := logdb.DeletePeer(ctx, tx, peer); err != nil {
		return deleted, err
	}
	return deleted, casedb.EndOffers(ctx, tx, own, peer, at)
}

// RetireSite is [Tables.ForgetSite] for a revoked peer, but its indicators stay active. It can be repeated.
func (s Tables) RetireSite(ctx context.Context, own, peer federation.SiteID, at time.Time) error {
	return s.db.Write(ctx, "retiring the site "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		if _, err := deletePeer(ctx, tx, own, peer, at); err != nil {
			return err
		}
		return meshdb.MarkRetired(ctx, tx, peer)
	})
}

// endIndicators ends all active indicators of a peer, and reports whether there were any.
func (s Tables) endIndicators(ctx context.Context, peer federation.SiteID, at time.Time) (found bool, err error) {
	for last := ""; ; found = true {
		after := last
		err := s.db.Write(ctx, "ending the indicators of "+string(peer), func(ctx context.Context, tx bun.Tx) (err error) {
			last, err = indicatordb.EndOfSite(ctx, tx, peer, after, at)
			return err
		})
		if err != nil || last == "" {
			return found, err
		}
	}
}
