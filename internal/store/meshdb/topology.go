package meshdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Topology returns all sites and links as they are at the given time, without findings.
func (s Tables) Topology(ctx context.Context, own federation.SiteID, at time.Time,
	t federation.Thresholds) (top federation.Topology, err error) {
	top = federation.Topology{SiteID: own, GeneratedAt: at}
	if top.Sites, err = s.Sites(ctx, own); err != nil {
		return top, err
	}
	if top.Links, err = s.Links(ctx); err != nil {
		return top, err
	}
	for i := range top.Sites {
		top.Sites[i] = top.Sites[i].At(at, t)
	}
	failed := map[string]*federation.Link{} // whose failure is in the history
	for i, stored := range top.Links {
		l := &top.Links[i]
		if *l = l.At(at, t); l.Status != federation.Healthy && l.LastHeartbeatAt != nil {
			l.Since = *l.LastHeartbeatAt
		}
		if stored.Status != federation.Healthy {
			failed[l.ID] = l
		}
	}
	if len(failed) == 0 {
		return top, nil
	}
	var rows []TransitionRow
	last := s.db.Reader.NewSelect().Model((*TransitionRow)(nil)).Column("at").Where("t.what = l.id").
		Where("t.was = ?", federation.Healthy).Order("at DESC").Limit(1)
	err = s.db.Reader.NewSelect().Model((*LinkRow)(nil)).ColumnExpr("l.id AS what, (?) AS ?", last, bun.Ident("at")).
		Where("l.status <> ?", federation.Healthy).Scan(ctx, &rows)
	for _, r := range rows {
		if l := failed[r.What]; l != nil && !r.At.IsZero() {
			l.Since = r.At.Time
		}
	}
	return top, sqldb.Failed("reading when links have failed", err)
}

// SetHub stores the hub to which this site is connected. It does nothing before the first heartbeat of the site.
func (s Tables) SetHub(ctx context.Context, own, hub federation.SiteID) error {
	_, err := s.db.Writer.NewUpdate().Model((*SiteRow)(nil)).Set("hub = ?", hub).Where("id = ?", own).Exec(ctx)
	return sqldb.Failed("storing the hub of this site", err)
}
