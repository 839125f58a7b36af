package ruledb

import (
	"context"
	"fmt"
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

const (
	// maxStorms limits the recorded storms, because a query can name each of them.
	maxStorms = 100
	// maxStrayTitles is the number of other titles that can share a value with the storm of a rule, and still keep their
	// own rows.
	maxStrayTitles = 4
	// maxWeight is the number of the records of one alert that count towards the storm of an IOC.
	maxWeight = 10
)

// weight returns how many times the alert a counts towards a storm.
func weight(isOfIOC sqldb.Condition) sqldb.Condition {
	return bun.SafeQuery("CASE WHEN NOT (?0) OR a.occurrences < 1 THEN 1 WHEN a.occurrences > ?1 THEN ?1 "+
		"ELSE a.occurrences END", isOfIOC, maxWeight)
}

func weightIn(s stormdb.Row) sqldb.Condition { return weight(bun.SafeQuery("?", s.Field == query.IOC)) }

// needingWork starts a query of the alerts of a storm that need work.
func needingWork(tx bun.IDB, own federation.SiteID, s stormdb.Row) *bun.SelectQuery {
	return s.Alerts(tx).Where("(?) IS TRUE", workdb.NeedsWork(own))
}

// recorder finds the changes of the storms in one snapshot.
type recorder struct {
	tx         bun.Tx
	now, since time.Time
	sample     int64 // alerts of one sensor among which it searches

	storms, changed []stormdb.Row
	ended           []string
}

// RecordStorms stores the new storms of an IOC or an asset, and extends those that go on. It deletes those that have
// ended and need no more work.
func (s Tables) RecordStorms(ctx context.Context, own federation.SiteID, now time.Time) error {
	const doing = "recording storms"
	// The first alerts of a slow storm can have left the period by the time of the next call.
	r := recorder{now: now, since: now.Add(-alertrule.StormPeriod - time.Minute), sample: int64(s.db.SearchLimits.Counted)}
	err := s.db.Read(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		r.tx = tx
		rules, err := s.recentRules(ctx, tx, r.since, alertrule.StormAlerts)
		if err == nil {
			err = r.update(ctx, own)
		}
		bySensor := map[sensorKey][]group{}
		for _, g := range rules {
			bySensor[g.sensorKey] = append(bySensor[g.sensorKey], g)
		}
		for _, rules := range bySensor {
			for isFound := true; isFound && err == nil && len(r.storms) < maxStorms; {
				isFound, err = r.findNext(ctx, rules)
			}
		}
		return err
	})
	if err != nil || len(r.changed)+len(r.ended) == 0 {
		return err
	}
	return s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		return stormdb.Save(ctx, tx, r.changed, r.ended)
	})
}

// update reads the known storms, and extends or ends them.
func (r *recorder) update(ctx context.Context, own federation.SiteID) (err error) {
	if r.storms, err = stormdb.All(ctx, r.tx); err != nil {
		return err
	}
	if err := r.divide(ctx); err != nil {
		return err
	}
	for i, s := range r.storms {
		newest := s
		newest.StoredFrom = sqldb.Stamp(r.since)
		from, until, err := densePeriod(ctx, s, newest.WithValue(r.tx, 4*alertrule.StormAlerts))
		if err != nil {
			return err
		}
		if until.After(s.Until.Time) && !from.After(s.Until.Time) {
			r.storms[i].Until = sqldb.Stamp(until)
			r.changed = append(slices.DeleteFunc(r.changed, func(c stormdb.Row) bool { return c.ID == s.ID }), r.storms[i])
		} else if r.now.After(s.Until.Time) {
			if isOpen, err := needingWork(r.tx, own, s).Exists(ctx); err != nil {
				return err
			} else if !isOpen {
				r.ended = append(r.ended, s.ID)
			}
		}
	}
	return nil
}

// divide replaces each storm without a severity by one for each severity that is itself a storm. The lowest
// of them keeps the ID, which links and saved queries name.
func (r *recorder) divide(ctx context.Context) error {
	var all []stormdb.Row
	for _, s := range r.storms {
		if s.Severity != "" {
			all = append(all, s)
			continue
		}
		r.ended = append(r.ended, s.ID)
		var parts []stormdb.Row
		for _, severity := range federation.Severities() {
			part := s
			part.ID, part.Severity = shortHash(s.ID+string(severity)), severity
			from, _, err := densePeriod(ctx, part, part.Alerts(r.tx))
			if err != nil {
				return err
			}
			if !from.IsZero() {
				parts = append(parts, part)
			}
		}
		if len(parts) > 0 {
			parts[len(parts)-1].ID = s.ID
		}
		all = append(all, parts...)
		r.changed = append(r.changed, parts...)
	}
	r.storms = all
	return nil
}

// densePeriod returns the last period in which the alerts were raised at the rate of a storm, or zero times. It ends
// when the rate is too low without further alerts, which can be in the future.
func densePeriod(ctx context.Context, s stormdb.Row, alerts *bun.SelectQuery) (from, until time.Time, err error) {
	var times []time.Time
	alerts = alerts.ColumnExpr(stormdb.RaisedAt+", ?", weightIn(s))
	err = sqldb.ReadRows(alerts.Rows(ctx))(func(scan func(...any) error) error {
		var at sqldb.Timestamp
		var n int
		err := scan(&at, &n)
		for range n {
			times = append(times, at.Time)
		}
		return err
	})
	slices.SortFunc(times, time.Time.Compare)
	for i, first := range times[:max(len(times)-alertrule.StormAlerts, 0)] {
		if end := first.Add(alertrule.StormPeriod); !times[i+alertrule.StormAlerts].After(end) {
			if first.After(until) {
				from = first
			}
			until = end
		}
	}
	return from, until, err
}

// isFree returns the condition that the alert a is new, needs work, and belongs to no known storm.
func (r *recorder) isFree() sqldb.Condition {
	return bun.SafeQuery("(a.status = ? AND "+isPending+" AND ? = '') IS TRUE", federation.New,
		stormdb.IDOfAlert(r.storms))
}

// findNext adds the largest new storm of a sensor, given its recent rules, and reports whether there is one.
func (r *recorder) findNext(ctx context.Context, rules []group) (bool, error) {
	candidates, err := r.frequentValues(ctx, rules)
	if err != nil {
		return false, err
	}
	for _, s := range candidates {
		alerts := func() *bun.SelectQuery { return s.WithValue(r.tx, sqldb.Unlimited).Where("?", r.isFree()) }
		from, until, err := densePeriod(ctx, s, alerts())
		if err != nil {
			return false, err
		} else if from.IsZero() {
			continue
		}
		if isOfRule, err := isOneRule(ctx, s, alerts()); err != nil {
			return false, err
		} else if isOfRule {
			continue
		}
		s.From, s.Until = sqldb.Stamp(from), sqldb.Stamp(until)
		s.ID = shortHash(fmt.Sprintln(s.Origin, s.Sensor, s.Field, s.Value, s.Severity, from.UnixMicro()))
		s.FoundAt = sqldb.Stamp(r.now.Add(time.Duration(len(r.storms)) * time.Microsecond))
		r.storms, r.changed = append(r.storms, s), append(r.changed, s)
		return true, nil
	}
	return false, nil
}

// ruleShare counts the alerts of one rule among others, and their different titles.
type ruleShare struct{ Alerts, Titles int }

// isOneRule reports whether nearly all of the alerts have one rule, so that its row is enough.
func isOneRule(ctx context.Context, s stormdb.Row, alerts *bun.SelectQuery) (bool, error) {
	var rules []ruleShare
	err := alerts.ColumnExpr("CAST(sum(?) AS integer) AS alerts, count(DISTINCT a.title) AS titles", weightIn(s)).
		GroupExpr("a.rule").Scan(ctx, &rules)
	if err != nil || len(rules) == 0 {
		return true, err
	}
	largest := slices.MaxFunc(rules, func(a, b ruleShare) int { return a.Alerts - b.Alerts })
	stray := -largest.Titles
	for _, r := range rules {
		stray += r.Titles
	}
	return largest.Alerts > alertrule.StormAlerts && stray <= maxStrayTitles, nil
}

// frequentValues returns the values that enough recent alerts of a sensor and a severity share, the most frequent
// first, and an IOC before an asset. It reads only a part of the largest rule, which could hide the others.
func (r *recorder) frequentValues(ctx context.Context, rules []group) (all []stormdb.Row, err error) {
	largest, total := rules[0], 0
	var others []int64
	for i, g := range rules {
		if total += g.Alerts; i > 0 && i < int(r.sample) {
			others = append(others, g.Rule)
		}
	}
	if len(others) == 0 || total*maxWeight <= alertrule.StormAlerts ||
		largest.Alerts > alertrule.StormAlerts && total-largest.Alerts <= maxStrayTitles {
		return nil, nil
	}
	some := func(limit int64, rules ...int64) *bun.SelectQuery {
		return recent(r.tx, r.since).Column("id", "created_at", "rule", "occurrences", "severity").Limit(limit).
			Where("a.rule IN ? AND ? AND ?", bun.Tuple(rules), largest.hasSensor(), r.isFree())
	}
	alerts := r.tx.NewSelect().TableExpr("(SELECT * FROM (?) AS l UNION ALL SELECT * FROM (?) AS o) AS s",
		some(r.sample, largest.Rule), some(r.sample, others...)).Limit(sqldb.Unlimited)
	err = alertdb.WithMarks(r.tx, alerts).Where("m.kind <> ?", federation.Technique).
		ColumnExpr("CASE WHEN ? THEN ? ELSE ? END AS field, min(m.value) AS value", alertdb.IsOfField(query.IOC), query.IOC,
			query.Asset).
		Column("a.severity").GroupExpr("1, m.head, a.severity").
		Having("sum(?) > ? AND min(a.rule) <> max(a.rule)", weight(alertdb.IsOfField(query.IOC)), alertrule.StormAlerts).
		OrderExpr("count(*) DESC, 1 DESC, 2").Scan(ctx, &all)
	for i := range all {
		all[i].Origin, all[i].Sensor, all[i].StoredFrom = largest.rule().Origin, largest.rule().Sensor, sqldb.Stamp(r.since)
	}
	return all, err
}
