package listdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
)

// PageAlerts returns a page of the queue, newest alert first, and whether there are newer or older alerts.
func (s Tables) PageAlerts(ctx context.Context, q federation.AlertQuery) (federation.AlertPage, error) {
	if q.Limit == 0 {
		q.Limit = federation.DefaultPageLimit
	}
	page := federation.AlertPage{Items: []federation.Alert{}}
	err := s.db.Read(ctx, "reading a page of the queue", func(ctx context.Context, tx bun.Tx) error {
		// First select the positions from an index alone, then read only the rows of the page.
		found, end, err := findPage(ctx, tx, s.db.SearchLimits, q)
		if err != nil {
			return err
		}
		more := len(found) > q.Limit || !end.IsZero()
		var ids []string
		for _, f := range found[:min(len(found), q.Limit)] {
			ids = append(ids, f.ID)
		}
		page.LookedTo = end
		if !q.Before.IsZero() {
			page.Newer, page.Older = more, true
		} else {
			page.Older, page.Newer = more, !q.After.IsZero()
		}
		if q == (federation.AlertQuery{Limit: q.Limit}) {
			if page.Attention, err = readAttention(ctx, tx); err != nil {
				return err
			}
		}
		if len(ids) == 0 {
			return nil
		}
		var rows []alertdb.Row
		// The queue does not show raw logs, and they are the largest column.
		if err := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).
			OrderExpr("created_at DESC, id DESC").Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			page.Items = append(page.Items, r.Alert().Brief())
		}
		return nil
	})
	if err != nil {
		return federation.AlertPage{}, err
	}
	return page, nil
}

// readAttention returns the alerts that changed after somebody had begun to work on them.
func readAttention(ctx context.Context, tx bun.Tx) ([]federation.Alert, error) {
	var rows []alertdb.Row
	if err := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("attention_at IS NOT NULL").
		OrderExpr("attention_at DESC").Limit(federation.MaxAttention).Scan(ctx); err != nil {
		return nil, err
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.Alert().Brief()
	}
	return alerts, nil
}
