package indicatordb

import (
	"context"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Indicators returns a page of indicators with their sightings.
func (s Tables) Indicators(ctx context.Context, q federation.IndicatorQuery,
	at time.Time) (federation.List[federation.Indicator], error) {
	q.Page = q.WithDefaults()
	page := federation.List[federation.Indicator]{Skip: q.Skip, Limit: q.Limit, Items: []federation.Indicator{}}
	err := s.db.Read(ctx, "listing indicators", func(ctx context.Context, tx bun.Tx) error {
		var rows []indicatorRow
		chosen := selectIndicators(tx.NewSelect().Model(&rows), q, at)
		if q.After != nil {
			chosen = chosen.Where("added_at > ?", sqldb.Stamp(*q.After)).Order("added_at").Limit(int64(q.Limit) + 1)
		} else {
			chosen = chosen.OrderExpr("seen_at DESC NULLS LAST, added_at DESC").Limit(int64(q.Limit)).Offset(int64(q.Skip))
			total, err := selectIndicators(tx.NewSelect().Model((*indicatorRow)(nil)), q, at).Count(ctx)
			if page.Total = int(total); err != nil {
				return err
			}
		}
		if err := chosen.Scan(ctx); err != nil {
			return err
		}
		if q.After != nil {
			page.More = len(rows) > q.Limit
			rows = rows[:min(len(rows), q.Limit)]
			page.Total = len(rows)
		}
		ids := make([]string, len(rows))
		for i, r := range rows {
			ids[i] = r.ID
		}
		seen, err := sightingsOf(ctx, tx, ids)
		if err != nil {
			return err
		}
		for _, r := range rows {
			i := r.indicator()
			for _, found := range seen[r.ID] {
				i.Sightings = append(i.Sightings, found.Found.V)
			}
			page.Items = append(page.Items, i)
		}
		return nil
	})
	if err != nil {
		return federation.List[federation.Indicator]{}, err
	}
	return page, nil
}

func selectIndicators(sel *bun.SelectQuery, q federation.IndicatorQuery, at time.Time) *bun.SelectQuery {
	switch q.State {
	case federation.IndicatorsEnded:
		sel = sel.Where("(withdrawn OR until <= ?)", sqldb.Stamp(at))
	case federation.IndicatorsAll:
	default:
		sel = sel.Where("NOT withdrawn").Where("until > ?", sqldb.Stamp(at))
	}
	if isActive := q.State == "" || q.State == federation.IndicatorsActive; !isActive && !q.HasRevocations {
		sel = sel.Where("?", isNoRevocation())
	}
	if q.Site != "" {
		sel = sel.Where("site = ?", q.Site)
	}
	if q.List != "" && q.WithShared {
		sel = sel.Where("(list = ?0 OR id IN (SELECT indicator_id FROM indicator_listings WHERE list = ?0))", q.List)
	} else if q.List != "" {
		sel = sel.Where("list = ?", q.List)
	}
	if len(q.Types) > 0 {
		sel = sel.Where("type IN ?", bun.Tuple(q.Types))
	}
	if len(q.Labels) > 0 {
		sel = sel.Where("tlp IN ?", bun.Tuple(q.Labels))
	}
	if len(q.IDs) > 0 {
		sel = sel.Where("stix_id IN ?", bun.Tuple(q.IDs))
	}
	if text := strings.TrimSpace(q.Text); text != "" {
		sel = sel.Where("(? OR ? OR ?)",
			sqldb.ContainsText(sel, "value", text), sqldb.ContainsText(sel, "reason", text),
			sqldb.ContainsText(sel, "list", text))
	}
	return sel
}
