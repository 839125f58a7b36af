package querydb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// findWork reads the IDs of the alerts that need work, if the query only filters these alerts, and no index has its
// filters. Otherwise it would search the whole history for them.
func (p *plan) findWork(ctx context.Context) (err error) {
	if p.startsFromWork = p.OpenOnlyAtOrigin; p.startsFromWork {
		p.work, err = workdb.OpenOnlyAtOrigin(ctx, p.tx, p.limits.Counted)
		return err
	}
	if slices.ContainsFunc(p.Query, isUnattended) {
		p.work, p.startsFromWork, err = workdb.Unfinished(ctx, p.tx, p.Own, p.limits.Counted)
		return err
	}
	limit := p.limits.Rows // among more alerts, the indexes of words and values are quicker
	switch inCells := p.Query.Of(query.Status, query.Severity, query.TLP, query.Origin, query.Source, query.Wildcards); {
	case !slices.ContainsFunc(p.Query, isNeeded), len(p.Query.Of(query.ID)) > 0,
		len(inCells) == len(p.Query) && len(p.Query.Of(query.Status)) == 1 && !p.readsRows:
		return nil
	case len(p.Query.Of(query.Word, query.Value, query.IOC, query.Asset, query.Technique)) == 0 &&
		!p.Query.Mentions(query.State, query.Watched):
		limit = p.limits.Counted
	}
	p.work, p.startsFromWork, err = workdb.IDs(ctx, p.tx, p.Own, limit)
	return err
}

func isNeeded(t query.Term) bool { return isOnly(t, federation.WorkNeeded) }

func isUnattended(t query.Term) bool {
	return t.Field == query.State && !t.Not && slices.Equal(t.Values, []string{query.Unattended})
}

// isInStorm selects the alerts of the storms with the given IDs.
func (p *plan) isInStorm(ctx context.Context, ids []string) (condition, cost, error) {
	storms, err := stormdb.All(ctx, p.tx)
	var all []sqldb.Condition
	for _, s := range storms {
		if slices.Contains(ids, s.ID) {
			all = append(all, s.Has())
		}
	}
	return fixed(sqldb.Or(all...)), scanned, err
}

// hasTitleInWork returns the condition of a term about the title or the rule. The query of a folded row uses
// [workdb.ByRule].
func (p *plan) hasTitleInWork(ctx context.Context, t query.Term) (condition, cost, error) {
	keys := []int64{0} // of the alerts that an older version has stored
	for _, v := range t.Values {
		keys = append(keys, rulename.Key(v))
	}
	title := p.hasTitle(t)
	if t.Field == query.Rule {
		title = unindexed(bun.SafeQuery("a.rule IN ? OR ?", bun.Tuple(keys[1:]), sqldb.In("a.title", t.Values)))
	}
	if t.Not || !t.Exact && t.Field == query.Title || p.startsFromWork || !slices.ContainsFunc(p.Query, isNeeded) {
		return fixed(title), scanned, nil
	}
	pending := func() *bun.SelectQuery {
		return workdb.ByRule(p.tx, federation.Severities()...).Where("a.rule IN ? AND ?", bun.Tuple(keys), unindexed(title))
	}
	if n, err := p.countTo(ctx, pending(), p.limits.Rows+1); err != nil || n > p.limits.Rows {
		return fixed(title), scanned, err
	}
	return where("a.id IN (? UNION ALL SELECT a.id FROM alerts AS a WHERE ? AND ?)", pending().Column("id"),
		workdb.IsEndedButTouched(p.Own), title), few, nil
}

// isOnly reports whether a term asks for exactly one state.
func isOnly(t query.Term, state federation.WorkState) bool {
	return t.Field == query.Status && !t.Not && slices.Equal(t.Values, []string{string(state)})
}

// parts returns plans that together have each match once. For a counted plan with status:needs_work, these are the two
// parts of that state.
func (p *plan) parts() []*plan {
	i := slices.IndexFunc(p.Query, isNeeded)
	if i < 0 || p.cost != counted {
		return []*plan{p}
	}
	indexed, touched := *p, *p
	indexed.filters, indexed.index, touched.filters, touched.cost = slices.Clone(p.filters), "alerts_work", nil, few
	for _, f := range p.filters {
		touched.filters = append(touched.filters, filter{holds: f.holds})
	}
	indexed.filters[i].holds = fixed(workdb.IsInWorkIndex())
	touched.filters[i] = filter{holds: fixed(workdb.IsEndedButTouched(p.Own)), leads: true}
	return []*plan{&indexed, &touched}
}

// hasStatus returns the condition of a term about the status.
func (p *plan) hasStatus(ctx context.Context, t query.Term) (condition, cost, error) {
	c := each(t.Values, func(value string) condition { return fixed(p.isInState(value)) })
	switch {
	case isOnly(t, federation.WorkNeeded):
	case isOnly(t, federation.WorkSettled) && len(p.Query.Of(query.ID)) == 0:
		ended := func() *bun.SelectQuery {
			return workdb.FromIndex(p.tx, "alerts_ended").Where(workdb.HasEnded + " IS TRUE")
		}
		if n, err := p.countTo(ctx, ended(), p.mostOfFew()+1); err != nil || n > p.mostOfFew() {
			return c, scanned, err
		}
		return where("a.id IN (?)", ended().Column("id").Where("?", workdb.IsSettled(p.Own))), few, nil
	case t.HasName(string(federation.WorkNeeded)), t.HasName(string(federation.WorkSettled)),
		t.HasName(string(federation.WorkClosedAtOrigin)):
		return c, scanned, nil
	}
	return c, counted, nil
}

// isInState returns the condition for one value of the field status. It lists statuses, so that an index can be used.
func (p *plan) isInState(value string) sqldb.Condition {
	closed := federation.ClosedStatuses()
	switch federation.WorkState(value) {
	case federation.WorkOpen:
		return workdb.IsOpen()
	case federation.WorkNeeded:
		return workdb.NeedsWork(p.Own)
	case federation.WorkSettled:
		return workdb.IsSettled(p.Own)
	case federation.WorkMuted:
		return bun.SafeQuery("? AND a.muted_by > ''", workdb.IsNotClosed())
	case federation.WorkClosed:
		return sqldb.In("a.status", closed)
	case federation.WorkClosedAtOrigin:
		return bun.SafeQuery("? AND a.origin_site IS NOT NULL AND (? OR a.retracted_at IS NOT NULL)", workdb.IsNotClosed(),
			sqldb.In("a.origin_status", closed))
	case query.AnyStatus:
		return bun.SafeQuery("1 = 1")
	}
	status, evenMuted := strings.CutPrefix(value, query.EvenMuted)
	if evenMuted || slices.Contains(closed, federation.AlertStatus(status)) {
		return bun.SafeQuery("a.status = ?", status)
	}
	return bun.SafeQuery("a.status = ? AND a.muted_by = ''", status)
}
