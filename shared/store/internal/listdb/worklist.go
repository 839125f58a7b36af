package listdb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// PageWork returns a page of the alerts on which analysts work. Of each severity, it examines only the next
// [federation.MaxCountedAlerts] alerts, because no index contains all columns that the query filters by.
func (s Tables) PageWork(ctx context.Context, q federation.WorkQuery) (federation.WorkPage, error) {
	if q.Limit == 0 {
		q.Limit = federation.DefaultPageLimit
	}
	page := federation.WorkPage{Items: []federation.Alert{}}
	err := s.db.Read(ctx, "reading a page of the queue", func(ctx context.Context, tx bun.Tx) error {
		var ids []string
		for _, severity := range workSeverities(q) {
			among := federation.AlertQuery{Severity: severity, Since: q.Since}
			if !q.BySeverity || severity == q.AfterSeverity {
				among.After = q.After
			}
			end, err := endOf(ctx, tx, s.db.SearchLimits, among)
			if err != nil {
				return err
			}
			var found []position
			next := workConditions(NewestFirst(InRange(selectPositions(tx), among)), severity, q)
			if !end.IsZero() {
				next = next.Where("(created_at, id) >= (?, ?)", sqldb.Stamp(end.At), end.ID)
			}
			if err := next.Limit(int64(q.Limit+1-len(ids))).Scan(ctx, &found); err != nil {
				return err
			}
			for _, f := range found {
				ids = append(ids, f.ID)
			}
			if len(ids) > q.Limit {
				page.More, ids = true, ids[:q.Limit]
				break
			}
			if !end.IsZero() {
				page.More, page.SearchedTo, page.SearchedSeverity = true, end, severity
				break
			}
		}
		if len(ids) == 0 {
			return nil
		}
		var rows []alertdb.Row
		if err := tx.NewSelect().Model(&rows).ExcludeColumn("raw_log").Where("id IN ?", bun.Tuple(ids)).
			Scan(ctx); err != nil {
			return err
		}
		slices.SortFunc(rows, func(a, b alertdb.Row) int { return slices.Index(ids, a.ID) - slices.Index(ids, b.ID) })
		for _, r := range rows {
			page.Items = append(page.Items, r.Alert().Brief())
		}
		return nil
	})
	return page, err
}

// workSeverities returns the severities whose alerts are read one after the other. An empty one stands for all.
func workSeverities(q federation.WorkQuery) []federation.Severity {
	if q.Severity != "" || !q.BySeverity {
		return []federation.Severity{q.Severity}
	}
	all := federation.Severities()
	return all[max(slices.Index(all, q.AfterSeverity), 0):]
}

// endOf returns the position of the last alert that a query may examine, or zero if it may examine all alerts.
func endOf(ctx context.Context, tx bun.IDB, limits sqldb.SearchLimits,
	among federation.AlertQuery) (federation.Cursor, error) {
	var last []position
	q := NewestFirst(InRange(selectPositions(tx), among))
	if among.Severity != "" {
		q = q.Where("severity = ?", among.Severity)
	}
	if err := q.Offset(int64(limits.Counted-1)).Limit(1).Scan(ctx, &last); err != nil || len(last) == 0 {
		return federation.Cursor{}, err
	}
	return last[0].cursor(), nil
}

// ClosedStatuses is the SQL list of the statuses that close an alert.
const ClosedStatuses = "('resolved', 'false_positive')"

// WhereOpen selects the alerts in the state [federation.WorkOpen].
const WhereOpen = "status NOT IN " + ClosedStatuses + " AND muted_by = ''"

// workColumns are the columns that WhereOpen reads.
var workColumns = []string{"status", "muted_by"}

// withOpen returns the conditions, followed by [WhereOpen] if isOpen is set. This condition has no index, so it must
// only be applied to a limited number of candidates.
func withOpen(all []condition, isOpen bool) []condition {
	if !isOpen {
		return all
	}
	return append(slices.Clip(all), func(q *bun.SelectQuery) *bun.SelectQuery { return q.Where(WhereOpen) })
}

// workConditions adds the conditions of q to a query of alerts with the given severity.
func workConditions(sel *bun.SelectQuery, severity federation.Severity, q federation.WorkQuery) *bun.SelectQuery {
	if severity != "" {
		sel = sel.Where("severity = ?", severity)
	}
	if q.Status != "" {
		sel = sel.Where("status = ?", q.Status)
	}
	switch q.SelectedState() {
	case federation.WorkOpen:
		sel = sel.Where(WhereOpen)
	case federation.WorkMuted:
		sel = sel.Where("status NOT IN " + ClosedStatuses).Where("muted_by <> ''")
	case federation.WorkClosed:
		sel = sel.Where("status IN " + ClosedStatuses)
	case federation.WorkClosedAtOrigin:
		sel = sel.Where("status NOT IN " + ClosedStatuses).Where("origin_site IS NOT NULL").
			Where("(origin_status IN " + ClosedStatuses + " OR retracted_at IS NOT NULL)")
	}
	switch site, one := strings.CutPrefix(q.Origin, federation.OriginSitePrefix); {
	case one:
		sel = sel.Where("origin_site = ?", site)
	case q.Origin == federation.OriginLocal:
		sel = sel.Where("origin_site IS NULL")
	case q.Origin == federation.OriginPeers:
		sel = sel.Where("origin_site IS NOT NULL")
	}
	return sel
}

// CountWork counts the open alerts by severity, without muted ones. Of each severity, it examines only the newest
// [federation.MaxCountedAlerts] alerts.
func (s Tables) CountWork(ctx context.Context) (federation.WorkSummary, error) {
	var all federation.WorkSummary
	err := s.db.Read(ctx, "counting open alerts", func(ctx context.Context, tx bun.Tx) error {
		for _, severity := range federation.Severities() {
			var row struct {
				Read   int             `bun:"looked"`
				Open   int             `bun:"opened"`
				Oldest sqldb.Timestamp `bun:"oldest"`
			}
			newest := NewestFirst(selectPositions(tx).Column(workColumns...).Where("severity = ?", severity)).
				Limit(int64(s.db.SearchLimits.Counted))
			if err := tx.NewSelect().TableExpr("(?) AS c", newest).ColumnExpr("count(*) AS looked").
				ColumnExpr("count(CASE WHEN "+WhereOpen+" THEN 1 END) AS opened").
				ColumnExpr("min(CASE WHEN "+WhereOpen+" THEN created_at END) AS oldest").Scan(ctx, &row); err != nil {
				return err
			}
			c := federation.WorkCounts{Severity: severity, Open: row.Open, More: row.Read >= s.db.SearchLimits.Counted,
				Oldest: row.Oldest.Pointer()}
			if c.Oldest != nil {
				if err := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("severity = ?", severity).
					Where("created_at = ?", row.Oldest).Where(WhereOpen).Limit(1).Scan(ctx, &c.OldestID); err != nil {
					return err
				}
			}
			all.Items = append(all.Items, c)
		}
		return nil
	})
	return all, err
}
