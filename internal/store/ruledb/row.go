package ruledb

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A page counts the assets and IOCs of up to spreadPerRow alerts per row, and of about spreadPerPage in all.
const spreadPerRow, spreadPerPage = 1000, 3000

// row is an alert or a fold, with its position in the queue.
type row struct {
	position federation.Cursor
	ids      []string        // newest first; a large fold can lack the older ones
	fold     *alertrule.Fold // nil for a single alert
	// plain is set if the fold has the alerts of a rule that the folder has not read. Its ids are then still missing.
	plain *ruleKey
	// terms select the alerts of a fold among those with its [alertrule.Fold.Shared].
	terms string
	// rarest has the ID of one alert for each item of [alertrule.Fold.Rarest].
	rarest []string
}

func singles(members []*member) (rows []row) {
	for _, m := range members {
		rows = append(rows, row{position: m.cursor(), ids: []string{m.id}})
	}
	return rows
}

// newFold returns the row for sorted members, without its position and its terms.
func newFold(members []*member) row {
	f := &alertrule.Fold{
		Alerts: len(members), Work: members[0].Work, Shared: alertrule.Shared{Field: query.Rule},
		Origins: map[federation.SiteID]string{},
	}
	owners := map[string]bool{}
	for _, m := range members {
		f.Newest, f.Work.IsTaken = sqldb.Latest(f.Newest, m.at.Time), f.Work.IsTaken && m.IsTaken
		if f.Origins[m.rule().Origin] = m.originName; m.Verdict != f.Work.Verdict {
			f.Work.Verdict, f.Work.ClosedAt = "", ""
		}
		f.LastSeen = sqldb.Latest(f.LastSeen, m.lastSeen.Time)
		for _, name := range m.owners {
			owners[name] = true
		}
	}
	f.Owners = slices.Sorted(maps.Keys(owners))
	r := row{ids: idsOf(members), fold: f}
	r.countRules(members)
	return r
}

// countRules sets the rules of a fold from its sorted members, without their titles.
func (r *row) countRules(members []*member) {
	var first []*member
	counts := map[int64]int{}
	for _, m := range members {
		if counts[m.Rule]++; counts[m.Rule] == 1 {
			first = append(first, m)
		}
	}
	slices.SortStableFunc(first, func(a, b *member) int {
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), counts[a.Rule]-counts[b.Rule])
	})
	r.fold.Rules = len(first)
	for _, m := range first[:min(len(first), alertrule.MaxRarest)] {
		r.fold.Rarest = append(r.fold.Rarest, alertrule.RuleCount{Severity: m.Severity, Alerts: counts[m.Rule]})
		r.rarest = append(r.rarest, m.id)
	}
}

// after returns the rows that follow a position, in their order. It overwrites rows.
func after(position federation.Cursor, rows []row) []row {
	rows = slices.DeleteFunc(rows, func(r row) bool { return !position.IsZero() && compare(r.position, position) <= 0 })
	slices.SortFunc(rows, func(a, b row) int { return compare(a.position, b.position) })
	return rows
}

// firstPage returns up to limit of the rows, and the position of the next page if there is one.
func firstPage(rows []row, limit int) ([]row, federation.Cursor) {
	if len(rows) > limit {
		return rows[:limit], rows[limit-1].position
	}
	return rows, federation.Cursor{}
}

// examined returns for each fold the number of alerts whose values are counted. Small folds leave their share to
// others.
func examined(rows []row) map[*alertrule.Fold]int {
	folds := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.fold == nil })
	slices.SortFunc(folds, func(a, b row) int { return a.fold.Alerts - b.fold.Alerts })
	shares, left := map[*alertrule.Fold]int{}, spreadPerPage
	for i, r := range folds {
		shares[r.fold] = min(r.fold.Alerts, spreadPerRow, left/(len(folds)-i))
		left -= shares[r.fold]
	}
	return shares
}

// describe completes the folds among the rows, and returns the first alert of each row.
func describe(ctx context.Context, tx bun.IDB, rows []row) ([]federation.Alert, error) {
	examples := func(r row) []string { return r.ids[:min(len(r.ids), alertrule.MaxUnfolded)] }
	var ids []string
	for _, r := range rows {
		ids = slices.Concat(ids, examples(r), r.rarest)
	}
	var stored []alertdb.Row
	if err := withIDs(tx, ids).ExcludeColumn("raw_log").Scan(ctx, &stored); err != nil {
		return nil, err
	}
	alerts := map[string]federation.Alert{}
	for _, r := range stored {
		alerts[r.ID] = r.Alert()
	}
	first, shares := make([]federation.Alert, len(rows)), examined(rows)
	for i, r := range rows {
		f := r.fold
		if first[i] = alerts[r.ids[0]]; f == nil {
			continue
		}
		for _, id := range examples(r) {
			f.Examples = append(f.Examples, alerts[id])
		}
		for n, id := range r.rarest {
			f.Rarest[n].Title = alerts[id].Title
		}
		if f.Shared.Field == query.Rule {
			f.Shared.Value = rulename.Of(first[i].Title)
		}
		f.Query = cmp.Or(f.Query, f.Shared.Term()) + " " + r.terms
		f.Key, f.Spread.IsPartial = strings.TrimPrefix(r.position.ID, "-"), shares[f] < f.Alerts
		if err := countValues(ctx, tx, r.ids[:min(len(r.ids), shares[f])], &f.Spread); err != nil {
			return nil, err
		}
	}
	return first, nil
}

func countValues(ctx context.Context, tx bun.IDB, ids []string, into *alertrule.Spread) error {
	const count = "count(DISTINCT CASE WHEN ? THEN m.head END)"
	return alertdb.WithMarks(tx, withIDs(tx, ids).Column("id", "created_at")).
		ColumnExpr(count+", "+count, alertdb.IsOfField(query.Asset), alertdb.IsOfField(query.IOC)).
		Scan(ctx, &into.Assets, &into.IOCs)
}
