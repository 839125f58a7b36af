package querydb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// These conditions are those of the partial indexes in the migrations 0055 and 0063, word for word.
const (
	// hasEnded holds for a new alert that its origin has closed or retracted.
	hasEnded = "(a.status = 'new' AND (a.origin_status IN ('resolved', 'false_positive') OR a.retracted_at IS NOT NULL))"
	// IsPending holds for the alerts that need work and have not ended.
	IsPending = "(a.status NOT IN ('resolved', 'false_positive') AND a.muted_by = '' AND " + hasEnded +
		" IS NOT TRUE) IS TRUE"
	// isTouch holds for an entry of a person about a copy. Of the changes of the status, only a return to new matters.
	isTouch = `(sl.about_site <> '' AND sl.about_site <> sl.site AND
		NOT (sl.verified AND substr(sl.person, 1, 9) = 'function:') AND
		(sl.kind <> 'status' OR sl.body <> replace(sl.body, '"to":"new"', ''))) IS TRUE`
)

// touches returns the condition that the entry sl is a touch of the alert a at the site own, or at any if own is empty.
func touches(own federation.SiteID) sqldb.Condition {
	const ofAlert = isTouch + " AND sl.about_id = a.origin_alert_id AND sl.about_site = a.origin_site"
	if own == "" {
		return bun.SafeQuery(ofAlert)
	}
	return bun.SafeQuery(ofAlert+" AND sl.site = ?", own)
}

// isInOpenCase holds if the row ca puts the copy a into an open case, which counts as a touch.
const isInOpenCase = `substr(ca.about, length(ca.about) - 35) = a.origin_alert_id AND
	EXISTS (SELECT 1 FROM cases WHERE cases.id = ca.case_id AND NOT cases.closed)`

func isNotClosed() sqldb.Condition {
	return sqldb.In("a.status", slices.DeleteFunc(federation.AlertStatuses(),
		func(s federation.AlertStatus) bool { return slices.Contains(federation.ClosedStatuses(), s) }))
}

func isOpen() sqldb.Condition { return bun.SafeQuery("? AND a.muted_by = ''", isNotClosed()) }

func isSettled(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery(hasEnded+" IS TRUE AND a.muted_by = '' AND NOT EXISTS (SELECT 1 FROM site_log AS sl WHERE ?) "+
		"AND NOT EXISTS (SELECT 1 FROM case_alerts AS ca WHERE "+isInOpenCase+")", touches(own))
}

// NeedsWork returns the condition that the alert a is in the state [federation.WorkNeeded] at the site own.
func NeedsWork(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery("? AND NOT (?)", isOpen(), isSettled(own))
}

// NeededWork is [NeedsWork] with the open alerts that their origin has closed only after the given time.
func NeededWork(own federation.SiteID, at time.Time) sqldb.Condition {
	return bun.SafeQuery("(? OR ? AND COALESCE(a.retracted_at, a.origin_updated_at) >= ? AND a.updated_at >= ?)",
		NeedsWork(own), isOpen(), sqldb.Stamp(at), sqldb.Stamp(at))
}

// No index has the condition [NeedsWork], because it depends on other tables. So the alerts that need work are read in
// two parts: those in the index alerts_work, and the few that have ended but were touched.

func isInWorkIndex() sqldb.Condition {
	return bun.SafeQuery("? AND "+hasEnded+" IS NOT TRUE", isOpen())
}

// IsEndedButTouched selects the alerts a that need work although their origin has ended them.
func IsEndedButTouched(own federation.SiteID) sqldb.Condition {
	const ended = " CROSS JOIN alerts AS a WHERE " + hasEnded + " IS TRUE AND a.muted_by = '' AND "
	return bun.SafeQuery("a.id IN (SELECT a.id FROM site_log AS sl"+ended+"? UNION ALL SELECT a.id FROM case_alerts AS ca"+
		ended+isInOpenCase+")", touches(own))
}

// fromIndex starts a query of the alerts a in which SQLite, which has no statistics here, uses the given index.
func fromIndex(tx bun.IDB, index bun.Safe) *bun.SelectQuery {
	q := tx.NewSelect().Model((*alertdb.Row)(nil))
	if tx.Dialect().Name() == dialect.SQLite {
		return q.ModelTableExpr("alerts AS a INDEXED BY ?", index)
	}
	return q
}

// Work returns a query of some columns of up to limit alerts of one severity that need work.
func Work(tx bun.IDB, own federation.SiteID, severity federation.Severity, limit int64,
	columns ...string) *bun.SelectQuery {
	of := bun.SafeQuery("a.severity = ?", severity)
	return tx.NewSelect().TableExpr("(? UNION ALL SELECT * FROM (?) AS i) AS w",
		tx.NewSelect().Model((*alertdb.Row)(nil)).Column(columns...).Where("? AND ?", IsEndedButTouched(own), unindexed(of)),
		fromIndex(tx, "alerts_work").Column(columns...).Where("? AND ?", isInWorkIndex(), of).OrderExpr(inIndexOrder).
			Limit(limit)).Limit(limit)
}

// ByRule starts a query of the alerts a with some severities that need work and have not ended. Its index is in the
// order of their titles, sources and times.
func ByRule(tx bun.IDB, severities ...federation.Severity) *bun.SelectQuery {
	return fromIndex(tx, "alerts_rules").Where(IsPending).Where("?", sqldb.In("a.severity", severities))
}

// hasTitleInWork returns the condition of a term about the title. It uses [ByRule] for the query of a folded row.
func (p *plan) hasTitleInWork(ctx context.Context, t query.Term) (condition, cost, error) {
	title, isNeeded := p.hasTitle(t), func(t query.Term) bool { return isOnly(t, federation.WorkNeeded) }
	if t.Not || !t.Exact || !slices.ContainsFunc(p.Query, isNeeded) {
		return fixed(title), scanned, nil
	}
	pending := func() *bun.SelectQuery { return ByRule(p.tx, federation.Severities()...).Where("?", title) }
	if n, err := p.countTo(ctx, pending(), p.limits.Rows+1); err != nil || n > p.limits.Rows {
		return fixed(title), scanned, err
	}
	return where("a.id IN (? UNION ALL SELECT a.id FROM alerts AS a WHERE ? AND ?)", pending().Column("id"),
		IsEndedButTouched(p.Own), title), few, nil
}

// isOnly reports whether a term asks for exactly one state.
func isOnly(t query.Term, state federation.WorkState) bool {
	return t.Field == query.Status && !t.Not && slices.Equal(t.Values, []string{string(state)})
}

// parts returns plans that together have each match once. For a counted plan with status:needs_work, these are the two
// parts of that state.
func (p *plan) parts() []*plan {
	i := slices.IndexFunc(p.Query, func(t query.Term) bool { return isOnly(t, federation.WorkNeeded) })
	if i < 0 || p.cost != counted {
		return []*plan{p}
	}
	indexed, touched := *p, *p
	indexed.filters, indexed.index, touched.filters, touched.cost = slices.Clone(p.filters), "alerts_work", nil, few
	for _, f := range p.filters {
		touched.filters = append(touched.filters, filter{holds: f.holds})
	}
	indexed.filters[i].holds = fixed(isInWorkIndex())
	touched.filters[i] = filter{holds: fixed(IsEndedButTouched(p.Own)), leads: true}
	return []*plan{&indexed, &touched}
}

// hasStatus returns the condition of a term about the status.
func (p *plan) hasStatus(ctx context.Context, t query.Term) (condition, cost, error) {
	c := each(t.Values, func(value string) condition { return fixed(p.isInState(value)) })
	switch {
	case isOnly(t, federation.WorkNeeded):
	case isOnly(t, federation.WorkSettled) && len(p.Query.Of(query.ID)) == 0:
		ended := func() *bun.SelectQuery { return fromIndex(p.tx, "alerts_ended").Where(hasEnded + " IS TRUE") }
		if n, err := p.countTo(ctx, ended(), p.mostOfFew()+1); err != nil || n > p.mostOfFew() {
			return c, scanned, err
		}
		return where("a.id IN (?)", ended().Column("id").Where("?", isSettled(p.Own))), few, nil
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
		return isOpen()
	case federation.WorkNeeded:
		return NeedsWork(p.Own)
	case federation.WorkSettled:
		return isSettled(p.Own)
	case federation.WorkMuted:
		return bun.SafeQuery("? AND a.muted_by > ''", isNotClosed())
	case federation.WorkClosed:
		return sqldb.In("a.status", closed)
	case federation.WorkClosedAtOrigin:
		return bun.SafeQuery("? AND a.origin_site IS NOT NULL AND (? OR a.retracted_at IS NOT NULL)", isNotClosed(),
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
