package meshdb

import (
	"cmp"
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type sentViewRow struct {
	bun.BaseModel `bun:"table:told_views,alias:tv"`
	Peer          federation.SiteID                   `bun:"peer,pk"`
	View          sqldb.Document[federation.LinkView] `bun:"view"`
}

// LastSentViews returns, by peer, the view of the link that this site last sent to that peer. If a peer has no entry,
// this site has not sent it a view.
func (s Tables) LastSentViews(ctx context.Context) (map[federation.SiteID]federation.LinkView, error) {
	var rows []sentViewRow
	if err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the sent link views", err)
	}
	sent := make(map[federation.SiteID]federation.LinkView, len(rows))
	for _, r := range rows {
		sent[r.Peer] = r.View.V
	}
	return sent, nil
}

// SaveSentViews stores the views that this site sends to its peers, for [Tables.LastSentViews].
func (s Tables) SaveSentViews(ctx context.Context, views []federation.LinkView) error {
	if len(views) == 0 {
		return nil
	}
	rows := make([]sentViewRow, len(views))
	for i, v := range views {
		rows[i] = sentViewRow{Peer: v.Peer, View: sqldb.Document[federation.LinkView]{V: v}}
	}
	// The same order as in RecordGossips prevents deadlocks.
	slices.SortFunc(rows, func(a, b sentViewRow) int { return cmp.Compare(a.Peer, b.Peer) })
	_, err := s.db.Writer.NewInsert().Model(&rows).On("CONFLICT (peer) DO UPDATE").Set("view = EXCLUDED.view").Exec(ctx)
	return sqldb.Failed("saving the sent link views", err)
}

// deleteSentView deletes the stored view for a peer, so that this site sends its view to that peer again.
func deleteSentView(ctx context.Context, tx bun.Tx, peer federation.SiteID) error {
	_, err := tx.NewDelete().Model((*sentViewRow)(nil)).Where("peer = ?", peer).Exec(ctx)
	return err
}
