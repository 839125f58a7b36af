package meshdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SetConnectionError stores the error of a connection at the links to the given peers, or deletes it if e is nil. It
// skips unknown peers, and changes no status.
func (s Tables) SetConnectionError(ctx context.Context, own federation.SiteID, peers []federation.SiteID,
	e *federation.ConnectionError) error {
	if len(peers) == 0 {
		return nil
	}
	ids := make([]string, len(peers))
	for i, peer := range peers {
		ids[i] = federation.LinkID(own, peer)
	}
	return s.db.Write(ctx, "recording the error of a connection", func(ctx context.Context, tx bun.Tx) error {
		var rows []LinkRow
		q := tx.NewSelect().Model(&rows).Where("id IN ?", bun.Tuple(ids)).Order("id")
		if err := sqldb.ForUpdate(q).Scan(ctx); err != nil {
			return err
		}
		for i := range rows {
			rows[i].Probe.V.ConnectionError = e
		}
		return sqldb.UpdateAll(ctx, tx, rows, "probe")
	})
}
