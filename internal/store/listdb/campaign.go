package listdb

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type campaignRow struct {
	Kind   string          `bun:"kind"`
	Value  string          `bun:"value"`
	Sites  int             `bun:"sites"`
	Alerts int             `bun:"alerts"`
	First  sqldb.Timestamp `bun:"first_at"`
	Last   sqldb.Timestamp `bun:"last_at"`
}

// isTechnique returns 1 for a technique and 0 for an IOC.
func (r campaignRow) isTechnique() int {
	if r.Kind == federation.Technique {
		return 1
	}
	return 0
}

func (r campaignRow) mark() [2]string { return [2]string{r.Kind, r.Value} }

// Campaigns returns the IOCs and techniques that occur in alerts of several sites since the given time, in the order of
// [federation.CampaignList]. In the result, an empty site ID stands for this site. If
// there are too many search marks, only the newest are examined, and the field Since of the result is set.
func (s Tables) Campaigns(ctx context.Context, q federation.CampaignQuery,
	since time.Time) (federation.CampaignList, error) {
	var list federation.CampaignList
	err := s.db.Read(ctx, "looking for campaigns", func(ctx context.Context, tx bun.Tx) error {
		var last []alertdb.MarkRow // the oldest mark within the limit
		if err := tx.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("created_at").
			Where("created_at >= ?", sqldb.Stamp(since)).OrderExpr("created_at DESC").Offset(int64(s.db.SearchLimits.Common)).
			Limit(1).Scan(ctx, &last); err != nil {
			return err
		}
		if len(last) > 0 {
			since = last[0].CreatedAt.Add(time.Microsecond) // some marks of that exact time may be beyond the limit
			list.Since = since
		}
		var rows []campaignRow
		if err := common(tx.NewSelect(), since, 4*q.Limit).Scan(ctx, &rows); err != nil || len(rows) == 0 {
			return err
		}
		severities, err := severitiesOf(ctx, tx, rows, since)
		if err != nil {
			return err
		}
		slices.SortStableFunc(rows, func(a, b campaignRow) int {
			return cmp.Or(a.isTechnique()-b.isTechnique(), b.Sites-a.Sites,
				severities[b.mark()].Rank()-severities[a.mark()].Rank())
		})
		rows = rows[:min(len(rows), q.Limit)]
		sites, err := sitesOf(ctx, tx, rows, since)
		if err != nil {
			return err
		}
		for _, r := range rows {
			list.Items = append(list.Items, federation.Campaign{Kind: r.Kind, Value: r.Value, Sites: sites[r.mark()],
				Alerts: r.Alerts, First: r.First.Time, Last: r.Last.Time,
				Severity: severities[r.mark()]})
		}
		return nil
	})
	return list, err
}

// sitesOf returns, for each of the given search marks, the sites whose alerts have it, in order. It reads only search
// marks since the given time, because their total number is not limited.
func sitesOf(ctx context.Context, tx bun.Tx, marks []campaignRow,
	since time.Time) (map[[2]string][]federation.SiteID, error) {
	var values []string
	for _, m := range marks {
		values = append(values, m.Value)
	}
	var rows []alertdb.MarkRow
	if err := tx.NewSelect().Distinct().Model(&rows).Column("kind", "value", "site").
		Where("created_at >= ?", sqldb.Stamp(since)).Where("value IN ?", bun.Tuple(values)).Order("site").
		Scan(ctx); err != nil {
		return nil, err
	}
	sites := map[[2]string][]federation.SiteID{}
	for _, r := range rows {
		mark := [2]string{r.Kind, r.Value}
		sites[mark] = append(sites[mark], r.Site)
	}
	return sites, nil
}

// severitiesOf returns the highest severity of the alerts with each of the given IOCs. It skips techniques, because
// many alerts have the same one.
func severitiesOf(ctx context.Context, tx bun.Tx, marks []campaignRow,
	since time.Time) (map[[2]string]federation.Severity, error) {
	highest := map[[2]string]federation.Severity{}
	var values []string
	for _, m := range marks {
		if m.isTechnique() == 0 {
			values = append(values, m.Value)
		}
	}
	if len(values) == 0 {
		return highest, nil
	}
	var rows []struct {
		Kind     string              `bun:"kind"`
		Value    string              `bun:"value"`
		Severity federation.Severity `bun:"severity"`
	}
	err := tx.NewSelect().Distinct().Model((*alertdb.MarkRow)(nil)).
		ColumnExpr("m.kind, m.value, (SELECT severity FROM alerts WHERE id = m.alert_id) AS severity").
		Where("m.created_at >= ?", sqldb.Stamp(since)).
		Where("m.value IN ?", bun.Tuple(values)).Scan(ctx, &rows)
	for _, r := range rows {
		if mark := [2]string{r.Kind, r.Value}; r.Severity.Rank() > highest[mark].Rank() {
			highest[mark] = r.Severity
		}
	}
	return highest, err
}

// common selects the search marks that occur at several sites, those at the most sites first. An alert has each search
// mark only once, so the number of rows with a search mark is the number of alerts.
func common(q *bun.SelectQuery, since time.Time, limit int) *bun.SelectQuery {
	return q.Model((*alertdb.MarkRow)(nil)).Column("kind", "value").
		ColumnExpr("count(*) AS alerts").ColumnExpr("count(DISTINCT site) AS sites").
		ColumnExpr("min(created_at) AS first_at").ColumnExpr("max(created_at) AS last_at").Where("created_at >= ?",
		sqldb.Stamp(since)).Where("kind <> ?", federation.Asset).Group("kind", "value").Having("min(site) <> max(site)").
		OrderExpr("CASE WHEN kind = ? THEN 1 ELSE 0 END, sites DESC, last_at DESC, value", federation.Technique).
		Limit(int64(limit))
}
