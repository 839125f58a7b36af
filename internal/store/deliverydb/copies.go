package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OpenCopies returns a limited number of the alerts of an origin that were raised before a time and still need work.
func (s Tables) OpenCopies(ctx context.Context, origin federation.SiteID,
	raisedBefore time.Time) ([]federation.Held, error) {
	var ids []string
	err := workdb.FromIndex(s.db.Reader, "alerts_work").Column("id").Where("?", workdb.IsInWorkIndex()).
		Where("?", sqldb.In("a.severity", federation.Severities())).
		Where("a.source = ?", federation.FederatedSource+string(origin)).OrderExpr(workdb.InIndexOrder).
		Limit(int64(s.db.SearchLimits.Rows)).Scan(ctx, &ids)
	if err != nil || len(ids) == 0 {
		return nil, sqldb.Failed("reading the open alerts of "+string(origin), err)
	}
	held, _, err := s.copies(ctx, workdb.Among(s.db.Reader, ids), origin, raisedBefore)
	return held, err
}

// ChangedCopies returns the next alerts of an origin that were raised before a time, in the order of their last change
// at this site, and the position after them.
func (s Tables) ChangedCopies(ctx context.Context, origin federation.SiteID, raisedBefore time.Time,
	after federation.Mark) ([]federation.Held, federation.Mark, error) {
	q := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).
		Where("(updated_at, id) > (?, ?)", sqldb.Stamp(after.At), after.ID).OrderExpr("updated_at, id").
		Limit(int64(s.db.SearchLimits.Step))
	return s.copies(ctx, q, origin, raisedBefore)
}

// CopiesByHash returns the alerts of an origin that were raised before a time, by their [federation.ReplayHash].
func (s Tables) CopiesByHash(ctx context.Context, origin federation.SiteID, hashes []string,
	raisedBefore time.Time) ([]federation.Held, error) {
	if len(hashes) == 0 {
		return nil, nil
	}
	q := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Where("?", sqldb.In("dedup_hash", hashes))
	held, _, err := s.copies(ctx, q, origin, raisedBefore)
	return held, err
}

// copies omits the alerts from before a rebuild of the origin.
func (s Tables) copies(ctx context.Context, q *bun.SelectQuery, origin federation.SiteID,
	raisedBefore time.Time) (held []federation.Held, last federation.Mark, err error) {
	rebuilt, err := meshdb.New(s.db).Rebuilds(ctx)
	if err != nil {
		return nil, last, err
	}
	if r, ok := rebuilt[origin]; ok {
		q = q.Where("(created_at >= ?) IS TRUE", sqldb.Stamp(r.At))
	}
	var rows []alertdb.Row
	err = q.Column("id", "updated_at", "origin_alert_id", "version", "raised_at").
		Where("(origin_site = ? AND raised_at < ?) IS TRUE", origin, sqldb.Stamp(raisedBefore)).Scan(ctx, &rows)
	for _, r := range rows {
		held = append(held, federation.Held{ID: *r.OriginAlertID, Version: r.Version, RaisedAt: r.RaisedAt.Time})
		last = federation.Mark{At: r.UpdatedAt.Time, ID: r.ID}
	}
	return held, last, sqldb.Failed("reading the old alerts of "+string(origin), err)
}
