package indicatordb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (r indicatorRow) question() match.Question { return match.Indicator(r.Type, r.Value) }

// occurrencesOf returns for each indicator whether stored alerts match it.
func occurrencesOf(ctx context.Context, db bun.IDB, rows []indicatorRow) ([]alertdb.Occurrence, error) {
	questions := make([]match.Question, len(rows))
	for i, r := range rows {
		questions[i] = r.question()
	}
	return alertdb.Occurrences(ctx, db, questions)
}

// ActiveIndicators returns the active indicators of all sites that match one of the values, oldest first.
func (s Tables) ActiveIndicators(ctx context.Context, values []string, at time.Time) ([]federation.Indicator, error) {
	const doing = "looking for indicators"
	if hasAny, err := s.watched.refresh(ctx, s.db.Reader); err != nil || !hasAny {
		return nil, sqldb.Failed(doing, err)
	}
	var ids []string
	for _, v := range values {
		ids = append(ids, s.watched.find(value{federation.Asset, v})...)
	}
	rows, err := indicatorsByID(ctx, s.db.Reader, ids)
	var found []federation.Indicator
	for _, r := range slices.SortedFunc(maps.Values(rows), byArrival) {
		if r.isActive(at) {
			found = append(found, r.indicator())
		}
	}
	return found, sqldb.Failed(doing, err)
}

func byArrival(a, b indicatorRow) int { return a.AddedAt.Compare(b.AddedAt.Time) }

// IndicatorsInAlerts returns each active indicator that matches one of the given alerts, once per alert.
func (s Tables) IndicatorsInAlerts(ctx context.Context, alertIDs []string,
	at time.Time) ([]federation.IndicatorMatch, error) {
	const doing = "looking for the indicators in alerts"
	if hasAny, err := s.watched.refresh(ctx, s.db.Reader); err != nil || !hasAny {
		return nil, sqldb.Failed(doing, err)
	}
	var marks []alertdb.MarkRow
	alerts := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Column("created_at", "id").
		Where("?", sqldb.In("id", alertIDs))
	if err := s.db.Reader.NewSelect().Model(&marks).Column("alert_id", "kind", "value").
		Where("(created_at, alert_id) IN (?)", alerts).Scan(ctx); err != nil {
		return nil, sqldb.Failed(doing, err)
	}
	matched := map[string]map[string]string{} // the value in the alert, by indicator and alert
	for _, m := range marks {
		for _, id := range s.watched.find(value{m.Kind, m.Value}) {
			if matched[id] == nil {
				matched[id] = map[string]string{}
			}
			matched[id][m.AlertID] = max(matched[id][m.AlertID], m.Value)
		}
	}
	rows, err := indicatorsByID(ctx, s.db.Reader, slices.Collect(maps.Keys(matched)))
	var found []federation.IndicatorMatch
	for _, r := range slices.SortedFunc(maps.Values(rows), byArrival) {
		if !r.isActive(at) {
			continue
		}
		for _, alert := range slices.Sorted(maps.Keys(matched[r.ID])) {
			found = append(found, federation.IndicatorMatch{
				AlertID: alert, Matched: matched[r.ID][alert], Indicator: r.indicator(),
			})
		}
	}
	return found, sqldb.Failed(doing, err)
}

// MatchedIndicators returns up to limit active indicators that match a stored alert of any site, newest first.
func (s Tables) MatchedIndicators(ctx context.Context, at time.Time, limit int) ([]federation.Indicator, error) {
	var rows []indicatorRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("matched").Where("NOT withdrawn").
		Where("until > ?", sqldb.Stamp(at)).OrderExpr("added_at DESC").Limit(int64(limit)).Scan(ctx)
	all := make([]federation.Indicator, len(rows))
	for i, r := range rows {
		all[i] = r.indicator()
	}
	return all, sqldb.Failed("listing the indicators that match alerts", err)
}
