package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/mesh/rebuild"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AwaitRebuilt deletes a peer that was rebuilt, and stores its new key as unconfirmed. Its indicators stay active.
func (s Tables) AwaitRebuilt(ctx context.Context, own, peer federation.SiteID, key string, at time.Time) error {
	return s.db.Write(ctx, "storing the new key of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		if _, err := deletePeer(ctx, tx, own, peer, at); err != nil {
			return err
		}
		return meshdb.SaveUnconfirmed(ctx, tx, peer, key)
	})
}

// AcceptRebuilt stores that all data from a peer before the given time belongs to a former site, and starts the
// exchange with the peer again. key is its new key. The result is false if this was done before, or if this site has
// not known the former one.
func (s Tables) AcceptRebuilt(ctx context.Context, own, peer federation.SiteID, key string,
	at time.Time) (isNew bool, err error) {
	keys, err := meshdb.New(s.db).KeysOf(ctx, []federation.SiteID{peer})
	r := rebuild.Site{Key: key, At: at, FormerKeys: slices.DeleteFunc(keys[peer], func(k string) bool { return k == key })}
	if err != nil || len(r.FormerKeys) == 0 {
		return false, err
	}
	err = s.db.Write(ctx, "accepting the rebuilt site "+string(peer), func(ctx context.Context, tx bun.Tx) (err error) {
		if r.Statement, err = audiencedb.SignedStatement(ctx, tx, peer); err != nil {
			return err
		}
		if isNew, err = meshdb.SaveRebuild(ctx, tx, peer, r); err != nil || !isNew {
			return err
		}
		if _, err := deletePeer(ctx, tx, own, peer, at); err != nil {
			return err
		}
		// No later erasure can find the signed messages, so their content must not stay in the file.
		if err := zeroingFreedPages(ctx, tx, func() error { return audiencedb.DeleteOrigin(ctx, tx, peer) }); err != nil {
			return err
		}
		return indicatordb.RestartOrders(ctx, tx, peer)
	})
	return isNew, err
}
