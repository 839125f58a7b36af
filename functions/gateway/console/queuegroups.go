package console

import (
	"slices"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// queueGroup is a part of the queue with a heading: the alerts of one severity or of one day.
type queueGroup struct {
	Severity federation.Severity // empty if the group has alerts of several severities
	Name     string              // empty: no heading
	Count    string
	Href     string // path of all alerts of the group, if the page does not show all
	Rows     []alertRow
}

// atLeast returns a number, with a plus sign if it is a lower limit.
func atLeast(n int, more bool) string {
	if more {
		return count(n) + "+"
	}
	return count(n)
}

// groupBySeverity returns a group for each severity that has matches, even if none of them is on the page.
func groupBySeverity(rows []alertRow, page federation.QueryPage, r queueRequest) (groups []queueGroup) {
	for _, s := range federation.Severities() {
		n := page.Severities[s]
		g := queueGroup{Severity: s, Name: capitalise(string(s)), Count: atLeast(n, page.More),
			Rows: slices.DeleteFunc(slices.Clone(rows), func(row alertRow) bool { return row.Severity != s })}
		if n > alertsIn(g.Rows) && len(page.Severities) > 1 {
			g.Href = r.narrowed(query.Severity, query.Is(query.Severity, string(s)))
		}
		if n+len(g.Rows) > 0 {
			groups = append(groups, g)
		}
	}
	return groups
}

// groupByDay returns a group for each day. With isAll, the page shows all matches, so that the groups can be counted.
func groupByDay(rows []alertRow, isAll bool) (groups []queueGroup) {
	for _, row := range rows {
		day := row.Time.UTC().Format("Monday, 2 January 2006 (UTC)")
		if n := len(groups); n == 0 || groups[n-1].Name != day {
			groups = append(groups, queueGroup{Name: day})
		}
		g := &groups[len(groups)-1]
		if g.Rows = append(g.Rows, row); isAll {
			g.Count = count(len(g.Rows))
		}
	}
	return groups
}
