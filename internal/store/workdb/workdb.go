// Package workdb selects the alerts that need work, through indexes that do not grow with closed work. It owns no
// table.
package workdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// These conditions are those of the partial indexes in the migrations 0055, 0074 and 0076, word for word.
const (
	// HasEnded holds for a new alert that its origin has closed or retracted.
	HasEnded = "(a.status = 'new' AND (a.origin_status IN ('resolved', 'false_positive') OR a.retracted_at IS NOT NULL))"
	// IsPending holds for the alerts that need work and have not ended.
	IsPending = "(a.status NOT IN ('resolved', 'false_positive') AND a.muted_by = '' AND " + HasEnded +
		" IS NOT TRUE) IS TRUE"
	isOpenOnlyAtOrigin = "(a.status IN ('resolved', 'false_positive') AND " +
		"a.origin_status NOT IN ('resolved', 'false_positive') AND a.retracted_at IS NULL) IS TRUE"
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

// isInOpenCase holds if the row ca puts the copy a into an open case, which counts as a touch. SQLite uses the
// index of an expression only if the other side is an expression too.
const isInOpenCase = `substr(ca.about, length(ca.about) - 35) = a.origin_alert_id || '' AND
	EXISTS (SELECT 1 FROM cases WHERE cases.id = ca.case_id AND NOT cases.closed)`

// IsNotClosed selects the alerts a that this site has not closed.
func IsNotClosed() sqldb.Condition {
	return sqldb.In("a.status", slices.DeleteFunc(federation.AlertStatuses(),
		func(s federation.AlertStatus) bool { return slices.Contains(federation.ClosedStatuses(), s) }))
}

// IsOpen selects the alerts a that are neither closed nor muted.
func IsOpen() sqldb.Condition { return bun.SafeQuery("? AND a.muted_by = ''", IsNotClosed()) }

// IsSettled selects the new alerts a that their origin has ended, and that nobody at the site own has touched.
func IsSettled(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery(HasEnded+" IS TRUE AND a.muted_by = '' AND NOT EXISTS (SELECT 1 FROM site_log AS sl WHERE ?) "+
		"AND NOT EXISTS (SELECT 1 FROM case_alerts AS ca WHERE "+isInOpenCase+")", touches(own))
}

// NeedsWork returns the condition that the alert a is in the state [federation.WorkNeeded] at the site own.
func NeedsWork(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery("? AND NOT (?)", IsOpen(), IsSettled(own))
}

// NeededWork is [NeedsWork] with the open alerts that their origin has closed only after the given time.
func NeededWork(own federation.SiteID, at time.Time) sqldb.Condition {
	return bun.SafeQuery("(? OR ? AND COALESCE(a.retracted_at, a.origin_updated_at) >= ? AND a.updated_at >= ?)",
		NeedsWork(own), IsOpen(), sqldb.Stamp(at), sqldb.Stamp(at))
}

// No index has the condition [NeedsWork], because it depends on other tables. So the alerts that need work are read in
// two parts: those in the index alerts_work, and the few that have ended but were touched.

// IsInWorkIndex selects the alerts a that need work and have not ended.
func IsInWorkIndex() sqldb.Condition {
	return bun.SafeQuery("? AND "+HasEnded+" IS NOT TRUE", IsOpen())
}

// IsEndedButTouched selects the alerts a that need work although their origin has ended them.
func IsEndedButTouched(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery("a.id IN (?)", touchedIDs(own))
}

// touchedIDs looks up each alert in a subquery, because PostgreSQL would answer a join from all ended alerts.
func touchedIDs(own federation.SiteID) sqldb.Condition {
	const ended = "SELECT (SELECT a.id FROM alerts AS a WHERE " + HasEnded + " IS TRUE AND a.muted_by = '' AND "
	ofSite := bun.SafeQuery("t.site = ?", own)
	if own == "" {
		ofSite = bun.SafeQuery("1 = 1")
	}
	return bun.SafeQuery("SELECT id FROM ("+ended+`a.origin_alert_id = t.about_id AND
		(a.origin_site = t.about_site) IS TRUE LIMIT 1) AS id FROM open_touches AS t WHERE ? UNION ALL `+
		ended+`a.origin_alert_id = substr(ca.about, length(ca.about) - 35) LIMIT 1) FROM case_alerts AS ca
		WHERE ca.case_id IN (SELECT id FROM cases WHERE closed = FALSE)) AS touched WHERE id IS NOT NULL`, ofSite)
}

// OpenOnlyAtOrigin returns the IDs of the newest alerts that this site has closed, and their origin has not.
func OpenOnlyAtOrigin(ctx context.Context, tx bun.IDB, limit int) (ids []string, err error) {
	err = FromIndex(tx, "alerts_open_at_origin").Column("id").Where(isOpenOnlyAtOrigin).
		OrderExpr("created_at DESC, id DESC").Limit(int64(limit)).Scan(ctx, &ids)
	return ids, err
}

// IDs returns the IDs of the alerts that need work. ok is false if they are more than limit. With a list of IDs,
// neither database can choose an index that also has the closed work of years.
func IDs(ctx context.Context, tx bun.IDB, own federation.SiteID, limit int) (ids []string, ok bool, err error) {
	return idsOf(ctx, tx, own, IsInWorkIndex(), limit)
}

// Unfinished is [IDs] with the muted alerts, and with those of [OpenOnlyAtOrigin].
func Unfinished(ctx context.Context, tx bun.IDB, own federation.SiteID, limit int) (ids []string, ok bool, err error) {
	ids, ok, err = idsOf(ctx, tx, own, bun.SafeQuery("? AND "+HasEnded+" IS NOT TRUE", IsNotClosed()), limit)
	if err != nil || !ok {
		return nil, false, err
	}
	atOrigin, err := OpenOnlyAtOrigin(ctx, tx, limit+1)
	return append(ids, atOrigin...), len(atOrigin) <= limit, err
}

func idsOf(ctx context.Context, tx bun.IDB, own federation.SiteID, indexed sqldb.Condition,
	limit int) (ids []string, ok bool, err error) {
	pending := func() *bun.SelectQuery {
		return FromIndex(tx, "alerts_work").Where("?", indexed).Where("?", sqldb.In("a.severity", federation.Severities())).
			OrderExpr(InIndexOrder).Limit(int64(limit + 1))
	}
	var n int // the index has no IDs, so counting is much cheaper
	err = tx.NewRaw("SELECT count(*) FROM (?) AS p", pending().ColumnExpr("1")).Scan(ctx, &n)
	if err != nil || n > limit {
		return nil, false, err
	}
	err = tx.NewRaw("SELECT id FROM (?) AS p UNION ALL ? LIMIT ?", pending().Column("id"), touchedIDs(own), limit+1).
		Scan(ctx, &ids)
	return ids, len(ids) <= limit, err
}

// CountSettled counts the settled alerts, up to a limit.
func CountSettled(ctx context.Context, tx bun.IDB, own federation.SiteID, limit int) (n int, err error) {
	some := FromIndex(tx, "alerts_ended").ColumnExpr("1").Where(HasEnded+" IS TRUE AND a.muted_by = ''").
		Where("NOT (?)", IsEndedButTouched(own)).OrderExpr("a.origin_alert_id DESC").Limit(int64(limit))
	err = tx.NewRaw("SELECT count(*) FROM (?) AS s", some).Scan(ctx, &n)
	return n, err
}

// Among starts a query of the alerts a with the given IDs. Further conditions do not change its index.
func Among(tx bun.IDB, ids []string) *bun.SelectQuery {
	listed := tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", sqldb.In("id", ids)).Limit(sqldb.Unlimited)
	return tx.NewSelect().Model((*alertdb.Row)(nil)).ModelTableExpr("(?) AS a", listed)
}

// FromIndex starts a query of the alerts a in which SQLite, which has no statistics here, uses the given index.
func FromIndex(tx bun.IDB, index bun.Safe) *bun.SelectQuery {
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
		tx.NewSelect().Model((*alertdb.Row)(nil)).Column(columns...).Where("? AND (?) IS TRUE", IsEndedButTouched(own), of),
		FromIndex(tx, "alerts_work").Column(columns...).Where("? AND ?", IsInWorkIndex(), of).OrderExpr(InIndexOrder).
			Limit(limit)).Limit(limit)
}

// ByRule starts a query of the alerts a with some severities that need work and have not ended. Its index is in the
// order of their rules, sources and IDs at the origin.
func ByRule(tx bun.IDB, severities ...federation.Severity) *bun.SelectQuery {
	return FromIndex(tx, "alerts_rules").Where(IsPending).Where("?", sqldb.In("a.severity", severities))
}

// InIndexOrder is the order of the indexes with the cells. Without it, PostgreSQL answers a query with a limit from the
// start of the table, where the open alerts are not.
const InIndexOrder = "a.status, a.severity, a.muted_by"
