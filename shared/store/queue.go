package store

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// PageAlerts returns a page of the queue, newest alert first, and whether there are newer or older alerts.
func (s *Store) PageAlerts(ctx context.Context, q federation.AlertQuery) (federation.AlertPage, error) {
	if q.Limit == 0 {
		q.Limit = federation.DefaultPageLimit
	}
	page := federation.AlertPage{Items: []federation.Alert{}}
	err := s.db.read(ctx, "reading a page of the queue", func(ctx context.Context, tx bun.Tx) error {
		// First select the positions from an index alone, then read only the rows of the page.
		found, end, err := findPage(ctx, tx, s.db.searchLimits, q)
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
		var rows []alertRow
		// The queue does not show raw logs, and they are the largest column.
		if err := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).OrderExpr("created_at DESC, id DESC").Scan(ctx); err != nil {
			return err
		}
		for _, r := range rows {
			page.Items = append(page.Items, r.alert().Brief())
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
	var rows []alertRow
	if err := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("attention_at IS NOT NULL").
		OrderExpr("attention_at DESC").Limit(federation.MaxAttention).Scan(ctx); err != nil {
		return nil, err
	}
	alerts := make([]federation.Alert, len(rows))
	for i, r := range rows {
		alerts[i] = r.alert().Brief()
	}
	return alerts, nil
}

// prefixRange returns the bounds of the range that contains all indexed values that begin with text.
func prefixRange(text string) (from, until string) {
	text = indexedPart(text)
	return text, text + "\U0010FFFF"
}

// indexedPart returns the part of a value that is indexed: its first 128 characters in lower case.
func indexedPart(value string) string {
	if len(value) > 128 { // bytes; fewer bytes cannot be more than 128 characters
		r := []rune(value)
		value = string(r[:min(len(r), 128)])
	}
	return strings.ToLower(value)
}

// markRow is a search mark: an IOC, a technique or an asset of an alert, by which a search finds the alert. Search
// marks also reveal campaigns.
type markRow struct {
	bun.BaseModel `bun:"table:alert_marks,alias:m"`
	AlertID       string            `bun:"alert_id"`
	Site          federation.SiteID `bun:"site"`
	Kind          string            `bun:"kind"`
	Value         string            `bun:"value"`
	Head          string            `bun:"head"`
	CreatedAt     timestamp         `bun:"created_at"`
}

// newMark returns the search mark of an alert for the given value.
func newMark(a alertRow, kind, value string) markRow {
	m := markRow{AlertID: a.ID, CreatedAt: a.CreatedAt, Kind: kind, Value: value, Head: indexedPart(value)}
	if a.OriginSite != nil {
		m.Site = *a.OriginSite
	}
	return m
}

// appendMarks appends all search marks of an alert to rows.
func appendMarks(rows []markRow, a alertRow) []markRow {
	add := func(kind string, values []string) {
		for i, v := range values {
			if !slices.Contains(values[:i], v) {
				rows = append(rows, newMark(a, kind, v))
			}
		}
	}
	add(federation.Technique, a.MitreTechniques)
	add(federation.Asset, a.AffectedAssets)
	for _, i := range a.IOCs { // have no duplicates
		rows = append(rows, newMark(a, string(i.Type), i.Value))
	}
	return rows
}

// mark queues the statements that store the search marks of new alerts.
func mark(p *pipe, alerts ...alertRow) error {
	for batch := range slices.Chunk(allMarksOf(alerts), 500) {
		marks, err := insertStatement(p, batch, "", "", nil)
		if err != nil {
			return err
		}
		p.add(marks)
	}
	return nil
}

func allMarksOf(alerts []alertRow) []markRow {
	rows := make([]markRow, 0, 4*len(alerts))
	for _, a := range alerts {
		rows = appendMarks(rows, a)
	}
	return rows
}

// remark queues the statements that update the search marks of a changed alert. The parameter newAssets contains the
// new assets that are not in the alert's AffectedAssets.
func remark(p *pipe, was, now alertRow, newAssets []string) error {
	before, after := appendMarks(nil, was), append(appendMarks(nil, now), hiddenMarks(now, newAssets)...)
	missing := func(from []markRow) func(markRow) bool {
		return func(m markRow) bool {
			return slices.ContainsFunc(from, func(o markRow) bool { return o.Kind == m.Kind && o.Value == m.Value })
		}
	}
	for _, gone := range slices.DeleteFunc(slices.Clone(before), missing(after)) {
		p.add(deleteMark(gone))
	}
	return addInsert(p, slices.DeleteFunc(after, missing(before)), "")
}

// hiddenMarks returns the search marks of those given assets that are not in the alert's AffectedAssets.
func hiddenMarks(a alertRow, assets []string) []markRow {
	var marks []markRow
	for _, asset := range assets {
		if !slices.Contains(a.AffectedAssets, asset) {
			marks = append(marks, newMark(a, federation.Asset, asset))
		}
	}
	return marks
}

// deleteMark returns the statement that deletes one search mark. It selects by the time of the alert too, because the
// index begins with it.
func deleteMark(m markRow) statement {
	return statement{
		query: "DELETE FROM alert_marks WHERE created_at = $1 AND alert_id = $2 AND kind = $3 AND value = $4",
		args:  []any{m.CreatedAt.Time, m.AlertID, m.Kind, m.Value},
		alone: func(ctx context.Context, tx bun.Tx) error {
			_, err := tx.NewDelete().Model((*markRow)(nil)).Where("created_at = ?", m.CreatedAt).Where("alert_id = ?", m.AlertID).
				Where("kind = ?", m.Kind).Where("value = ?", m.Value).Exec(ctx)
			return err
		},
	}
}

// unmark deletes the search marks of existing alerts. It selects by the time of the alert too, because the index begins
// with it.
func unmark(ctx context.Context, tx bun.IDB, ids ...string) error {
	of := tx.NewSelect().Model((*alertRow)(nil)).Column("created_at", "id").Where("id IN ?", bun.Tuple(ids))
	_, err := tx.NewDelete().Model((*markRow)(nil)).Where("(created_at, alert_id) IN (?)", of).Exec(ctx)
	return err
}

type campaignRow struct {
	Kind   string    `bun:"kind"`
	Value  string    `bun:"value"`
	Sites  int       `bun:"sites"`
	Alerts int       `bun:"alerts"`
	First  timestamp `bun:"first_at"`
	Last   timestamp `bun:"last_at"`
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
func (s *Store) Campaigns(ctx context.Context, q federation.CampaignQuery, since time.Time) (federation.CampaignList, error) {
	var list federation.CampaignList
	err := s.db.read(ctx, "looking for campaigns", func(ctx context.Context, tx bun.Tx) error {
		var last []position // the oldest mark within the limit
		if err := tx.NewSelect().Model((*markRow)(nil)).Column("created_at").Where("created_at >= ?", stamp(since)).
			OrderExpr("created_at DESC").Offset(int64(s.db.searchLimits.common)).Limit(1).Scan(ctx, &last); err != nil {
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
			return cmp.Or(a.isTechnique()-b.isTechnique(), b.Sites-a.Sites, severities[b.mark()].Rank()-severities[a.mark()].Rank())
		})
		rows = rows[:min(len(rows), q.Limit)]
		sites, err := sitesOf(ctx, tx, rows, since)
		if err != nil {
			return err
		}
		for _, r := range rows {
			list.Items = append(list.Items, federation.Campaign{Kind: r.Kind, Value: r.Value, Sites: sites[r.mark()], Alerts: r.Alerts, First: r.First.Time, Last: r.Last.Time,
				Severity: severities[r.mark()]})
		}
		return nil
	})
	return list, err
}

// sitesOf returns, for each of the given search marks, the sites whose alerts have it, in order. It reads only search
// marks since the given time, because their total number is not limited.
func sitesOf(ctx context.Context, tx bun.Tx, marks []campaignRow, since time.Time) (map[[2]string][]federation.SiteID, error) {
	var values []string
	for _, m := range marks {
		values = append(values, m.Value)
	}
	var rows []markRow
	if err := tx.NewSelect().Distinct().Model(&rows).Column("kind", "value", "site").Where("created_at >= ?", stamp(since)).
		Where("value IN ?", bun.Tuple(values)).Order("site").Scan(ctx); err != nil {
		return nil, err
	}
	sites := map[[2]string][]federation.SiteID{}
	for _, r := range rows {
		mark := [2]string{r.Kind, r.Value}
		sites[mark] = append(sites[mark], r.Site)
	}
	return sites, nil
}

// severitiesOf returns the highest severity of the alerts with each of the given IOCs. It skips techniques, because many
// alerts have the same one.
func severitiesOf(ctx context.Context, tx bun.Tx, marks []campaignRow, since time.Time) (map[[2]string]federation.Severity, error) {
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
	err := tx.NewSelect().Distinct().Model((*markRow)(nil)).ColumnExpr("m.kind, m.value, a.severity").Join("JOIN alerts AS a ON a.id = m.alert_id").
		Where("m.created_at >= ?", stamp(since)).Where("m.value IN ?", bun.Tuple(values)).Scan(ctx, &rows)
	for _, r := range rows {
		if mark := [2]string{r.Kind, r.Value}; r.Severity.Rank() > highest[mark].Rank() {
			highest[mark] = r.Severity
		}
	}
	return highest, err
}

// common selects the search marks that occur at several sites, those at the most sites first. An alert has each search mark only once, so the number
// of rows with a search mark is the number of alerts.
func common(q *bun.SelectQuery, since time.Time, limit int) *bun.SelectQuery {
	return q.Model((*markRow)(nil)).Column("kind", "value").
		ColumnExpr("count(*) AS alerts").ColumnExpr("count(DISTINCT site) AS sites").ColumnExpr("min(created_at) AS first_at").ColumnExpr("max(created_at) AS last_at").
		Where("created_at >= ?", stamp(since)).Where("kind <> ?", federation.Asset).Group("kind", "value").Having("min(site) <> max(site)").
		OrderExpr("CASE WHEN kind = ? THEN 1 ELSE 0 END, sites DESC, last_at DESC, value", federation.Technique).Limit(int64(limit))
}
