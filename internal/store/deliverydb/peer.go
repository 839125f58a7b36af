package deliverydb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DeletePeer deletes the reconciliations, resends and delivery watches of a peer.
func DeletePeer(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*reconciliationRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*catchUpRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*ResendRow)(nil)).Where("peer = ?", peer),
		tx.NewDelete().Model((*watchRow)(nil)).Where("peer = ?", peer),
	)
	return err
}
