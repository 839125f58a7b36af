package ruledb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// firstGroups is the number of the newest rules among which a page is searched at first.
const firstGroups = 1000

// addRules adds the rows of the rules with one severity, newest first, until older rules cannot change the page.
func (f *folder) addRules(ctx context.Context, rows []row, severity federation.Severity) ([]row, error) {
	done := map[ruleKey]bool{}
	for n := min(firstGroups, f.db.SearchLimits.Rows); ; n *= 8 {
		groups, isAll, err := f.newestGroups(ctx, severity, n)
		if err != nil {
			return nil, err
		}
		for some := range slices.Chunk(slices.DeleteFunc(groups, func(g group) bool { return done[g.ruleKey] }), f.limit+1) {
			if len(rows) > f.limit && len(done) > 0 && rows[f.limit].position.At.After(some[0].Newest.Time) {
				return rows, nil
			}
			if err := f.readGroups(ctx, some); err != nil {
				return nil, err
			}
			for _, g := range some {
				rows, done[g.ruleKey] = append(rows, f.rowsOfGroup(g)...), true
			}
			rows = after(f.after, rows)
		}
		if isAll {
			return after(f.after, rows), nil
		}
	}
}

// newestGroups returns about the n rules of a severity with the newest alerts, in this order.
func (f *folder) newestGroups(ctx context.Context, severity federation.Severity,
	n int) (groups []group, isAll bool, err error) {
	count := func(q *bun.SelectQuery) (found []group, err error) {
		if !f.hasAll {
			err = q.ColumnExpr(ruleColumns+", ? AS severity, count(*) AS alerts, max(a.created_at) AS newest", severity).
				GroupExpr(ruleColumns).Scan(ctx, &found)
		}
		return found, err
	}
	q := f.filter(workdb.ByRule(f.tx, severity)).OrderExpr("newest DESC").Limit(int64(n))
	if severity == f.after.Severity {
		q = q.Having("min(a.created_at) <= ?", sqldb.Stamp(f.after.At))
	}
	if groups, err = count(q); err != nil {
		return nil, false, err
	}
	var end time.Time
	if isAll = len(groups) < n; !isAll {
		end = groups[n-1].Newest.Time
	}
	byKey, rules := f.unindexed(severity)
	if len(rules) > 0 {
		more, err := count(f.filter(workdb.ByRule(f.tx, severity)).Where("a.rule IN ?", bun.Tuple(rules)))
		if groups = append(groups, more...); err != nil {
			return nil, false, err
		}
	}
	for _, g := range groups {
		g.Newest = sqldb.Stamp(sqldb.Latest(g.Newest.Time, byKey[g.ruleKey].Newest.Time))
		byKey[g.ruleKey] = g
	}
	groups = slices.SortedFunc(maps.Values(byKey), func(a, b group) int { return b.Newest.Compare(a.Newest.Time) })
	return slices.DeleteFunc(groups, func(g group) bool { return g.Newest.Before(end) }), isAll, nil
}

// unindexed returns the groups of the known alerts that no index counts, without their numbers, and their rules.
func (f *folder) unindexed(severity federation.Severity) (groups map[ruleKey]group, rules []int64) {
	groups = map[ruleKey]group{}
	for _, m := range f.byID {
		if m.Severity == severity && (m.hasEnded || f.hasAll) && m.at.After(groups[m.ruleKey].Newest.Time) {
			groups[m.ruleKey] = group{ruleKey: m.ruleKey, Newest: m.at}
		}
	}
	for k := range groups {
		rules = append(rules, k.Rule)
	}
	return groups, rules
}

// ofRule starts a query of the matching alerts with a key that have not ended.
func (f *folder) ofRule(k ruleKey) *bun.SelectQuery {
	return f.filter(workdb.ByRule(f.tx, k.Severity)).Where("?", k.matches())
}

// countUnread returns the number of the alerts of a group that were not read.
func (f *folder) countUnread(g group) int {
	for _, m := range f.byRule[g.ruleKey] {
		if !m.hasEnded {
			g.Alerts--
		}
	}
	return max(g.Alerts, 0)
}

// unread returns the IDs of the newest n alerts with a key that were not read.
func (f *folder) unread(ctx context.Context, k ruleKey, n int) (ids []string, err error) {
	err = f.ofRule(k).Column("id").OrderExpr(newestOfRule).Limit(int64(n+len(f.byRule[k]))).Scan(ctx, &ids)
	ids = slices.DeleteFunc(ids, func(id string) bool { return f.byID[id] != nil })
	return ids[:min(len(ids), n)], err
}

// areTaken reports whether somebody works on each alert with a key that is in its plain fold.
func (f *folder) areTaken(ctx context.Context, k ruleKey) (bool, error) {
	inOtherRows := 0
	for _, m := range f.byRule[k] {
		if !m.IsTaken && !m.hasEnded && f.partOf(m) != (part{}) {
			inOtherRows++
		}
	}
	var ids []string
	err := f.ofRule(k).Column("id").Where("NOT ?", workdb.IsTaken(f.of.Own)).OrderExpr(newestOfRule).
		Offset(int64(inOtherRows)).Limit(1).Scan(ctx, &ids)
	return len(ids) == 0, err
}

// readGroups reads all alerts of some groups, except the plain ones that are enough for a fold.
func (f *folder) readGroups(ctx context.Context, groups []group) error {
	var ids []string
	for _, g := range groups {
		if f.countUnread(g) > alertrule.MaxUnfolded {
			if err := f.readSpecial(ctx, g); err != nil {
				return err
			}
		}
		if n := f.countUnread(g); n > 0 && n <= alertrule.MaxUnfolded {
			some, err := f.unread(ctx, g.ruleKey, n)
			if ids = append(ids, some...); err != nil {
				return err
			}
		}
	}
	return f.read(ctx, withIDs(f.tx, ids), nil)
}

// readSpecial reads the alerts of a large group that can have an owner or the verdict of a peer. Those without a rule
// do not fold, so it reads a page of them.
func (f *folder) readSpecial(ctx context.Context, g group) error {
	if g.Rule == 0 {
		q := f.ofRule(g.ruleKey)
		if f.omitsOwned {
			q = q.Where("NOT EXISTS (SELECT 1 FROM site_log AS sl WHERE " + workdb.IsAboutAlert + " AND " + workdb.NamesOwner +
				")")
		}
		if g.Severity == f.after.Severity {
			q = q.Where("((a.created_at, a.id) < (?, ?)) IS TRUE", sqldb.Stamp(f.after.At), f.after.ID)
		}
		q = alertdb.NewestFirst(q.Column("id")).Limit(int64(f.limit + 1 + len(f.byRule[g.ruleKey])))
		return f.read(ctx, f.tx.NewSelect().Model((*alertdb.Row)(nil)).Where("a.id IN (?)", q), nil)
	}
	id, alerts := bun.Safe("a.origin_alert_id"), func() *bun.SelectQuery { return f.ofRule(g.ruleKey) }
	isSpecial := bun.SafeQuery("(sl.kind = 'owner' OR sl.kind = 'status' AND sl.about_site = '' AND sl.site <> ?) IS TRUE",
		f.of.Own)
	if g.rule().Origin == "" {
		id, alerts = "a.id", func() *bun.SelectQuery { return f.ofRule(g.ruleKey).Where("a.origin_alert_id IS NULL") }
	}
	hasEntry := bun.SafeQuery("(SELECT 1 FROM site_log AS sl WHERE sl.about_id = ? AND ? LIMIT 1) = 1", id, isSpecial)
	if g.Alerts > f.db.SearchLimits.Rows { // IDs grow with time, so the entries about a storm are in a short range
		var entries []struct {
			AboutID   string
			IsSpecial bool
		}
		first := func(order string) *bun.SelectQuery { return alerts().ColumnExpr("?", id).OrderExpr(order).Limit(1) }
		if err := f.tx.NewRaw(`SELECT about_id, ? AS is_special FROM site_log AS sl WHERE about_id BETWEEN (?) AND (?)
			ORDER BY about_id LIMIT ?`, isSpecial, first(oldestOfRule), first(newestOfRule), f.db.SearchLimits.Rows).
			Scan(ctx, &entries); err != nil {
			return err
		}
		if ids := []string{"-"}; len(entries) < f.db.SearchLimits.Rows {
			for _, e := range entries {
				if e.IsSpecial {
					ids = append(ids, e.AboutID)
				}
			}
			hasEntry = sqldb.In(string(id), ids)
		}
	}
	var ids []string
	if err := alerts().Column("id").Where("?", hasEntry).Scan(ctx, &ids); err != nil {
		return err
	}
	for some := range slices.Chunk(ids, f.db.SearchLimits.Rows) {
		if err := f.read(ctx, withIDs(f.tx, some), nil); err != nil {
			return err
		}
	}
	return nil
}

// rowsOfGroup returns the rows of a group after [folder.readGroups].
func (f *folder) rowsOfGroup(g group) []row {
	fam, unread := f.newFamily(g.ruleKey, stormdb.Row{}, f.byRule[g.ruleKey]), f.countUnread(g)
	if unread == 0 || g.Rule == 0 {
		return f.rowsOf(fam)
	}
	plain := fam.parts[part{}]
	delete(fam.parts, part{})
	sortMembers(plain)
	r := row{plain: &g.ruleKey, fold: &alertrule.Fold{
		Alerts: unread + len(plain), Newest: g.Newest.Time, Shared: alertrule.Shared{Field: query.Rule},
	}}
	return slices.Concat(f.rowsOf(fam), singles(f.repeated(plain)), []row{f.place(r, fam, part{})})
}
