package querydb

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxGroups is the number of groups at which the search stops, so that its memory is limited.
const maxGroups = 100_000

type groupRow struct {
	Value    string              `bun:"name"`
	Severity federation.Severity `bun:"severity"`
	Alerts   int                 `bun:"alerts"`
}

// GroupAlerts counts the alerts that match a query by the values of a field, and returns up to limit groups. An alert
// with several assets, IOCs or techniques counts for each of them.
func (s Tables) GroupAlerts(ctx context.Context, of Selection, by query.Field,
	limit int) (list federation.AlertGroups, err error) {
	isMark := by == query.Asset || by == query.IOC || by == query.Technique
	of.readsRows = isMark || by == query.Title
	err = s.db.Read(ctx, "grouping alerts", func(ctx context.Context, tx bun.Tx) error {
		p, err := s.plan(ctx, tx, of)
		if err != nil {
			return err
		}
		if p.cost == counted && of.readsRows {
			p.cost = scanned
		}
		groups, total := map[string]federation.AlertGroup{}, 0
		var full federation.Cursor
		stop, err := p.eachWindow(ctx, window{}, func(w window) (bool, error) {
			rows, err := p.countGroups(ctx, w, by)
			n := 0
			for _, r := range rows {
				g := groups[r.Value]
				if g.Value, g.Alerts, n = r.Value, g.Alerts+r.Alerts, n+r.Alerts; r.Severity.Rank() > g.Severity.Rank() {
					g.Severity = r.Severity
				}
				groups[r.Value] = g
			}
			if isMark && err == nil {
				err = p.alerts(w).ColumnExpr("count(*)").Scan(ctx, &n)
			}
			if total += n; len(groups) >= maxGroups {
				full = w.last
			}
			return full.IsZero(), err
		})
		all := slices.SortedFunc(maps.Values(groups), func(a, b federation.AlertGroup) int {
			return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), b.Alerts-a.Alerts, strings.Compare(a.Value, b.Value))
		})
		list = federation.AlertGroups{
			Items:  append([]federation.AlertGroup{}, all[:min(len(all), cmp.Or(limit, federation.DefaultPageLimit))]...),
			Groups: len(all), QueryTotal: p.total(total, cmp.Or(full, stop)), Hints: of.Query.Hints(),
		}
		return err
	})
	return list, err
}

func (p *plan) countGroups(ctx context.Context, w window, by query.Field) (all []groupRow, err error) {
	for _, part := range p.parts() {
		var rows []groupRow
		columns := "1, 2"
		if part.cost == counted {
			columns = cellColumnsUpTo(by)
		}
		if err := part.groups(w, by).ColumnExpr("a.severity, count(*) AS alerts").GroupExpr(columns).
			Scan(ctx, &rows); err != nil {
			return nil, err
		}
		all = append(all, rows...)
	}
	return all, nil
}

// cellColumnsUpTo returns the first columns of the index with the cells, including those of a field. Groups of these
// columns need no sorting.
func cellColumnsUpTo(field query.Field) string {
	if field == query.Status || field == query.Severity {
		return "a.status, a.severity"
	}
	return workdb.InIndexOrder + ", a.source, a.origin_source, a.origin_site, a.tlp"
}

// groups starts a query of the matching alerts in a window, whose first column is the value of a field.
func (p *plan) groups(w window, by query.Field) *bun.SelectQuery {
	switch by { //nolint:exhaustive // the other fields are columns
	case query.Source:
		return p.alerts(w).ColumnExpr("COALESCE(NULLIF(a.origin_source, ''), a.source) AS name")
	case query.Origin:
		return p.alerts(w).ColumnExpr("COALESCE(a.origin_site, ?) AS name", p.Own)
	case query.Asset, query.IOC, query.Technique:
		alerts := p.alerts(w).Column("id", "created_at", "severity")
		return alertdb.WithMarks(p.tx, alerts).ColumnExpr("m.value AS name").Where("?", alertdb.IsOfField(by))
	}
	return p.alerts(w).ColumnExpr("a.? AS name", bun.Ident(by))
}
