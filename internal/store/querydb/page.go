package querydb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PageRequest selects a page of the matches of a query.
type PageRequest struct {
	Sort  federation.AlertOrder
	After federation.Cursor
	Limit int
	// Uncounted ends the search when the page is full. The numbers then cover only the page.
	Uncounted bool
	// Quick is Uncounted if counting takes long, because no index answers the query and the site has many alerts.
	Quick bool
	// CountTo and Skip need Uncounted and the order [federation.NewestFirst]. With CountTo, the total is counted up to
	// this number. Skip omits the first matches, but counts them.
	CountTo, Skip int
	// WithRawLog reads the largest column too, and OnlyState only the ID, the status and the times.
	WithRawLog, OnlyState bool
}

// pager collects the first matches of all windows.
type pager struct {
	*plan
	PageRequest
	found      []position // sorted; one more than fits on the page shows that a next page exists
	severities map[federation.Severity]int
	// hasUncounted is set if severities lacks some matches.
	hasUncounted bool
}

// QueryAlerts returns a page of the alerts that match a query, and counts the matches from there on.
func (s Tables) QueryAlerts(ctx context.Context, of Selection, r PageRequest) (page federation.QueryPage, err error) {
	r.Sort, r.Limit = cmp.Or(r.Sort, federation.NewestFirst), cmp.Or(r.Limit, federation.DefaultPageLimit)
	err = s.db.Read(ctx, "querying alerts", func(ctx context.Context, tx bun.Tx) (err error) {
		p := pager{PageRequest: r, severities: map[federation.Severity]int{}}
		of.endsEarly = r.Uncounted && p.isByTime()
		if p.plan, err = s.plan(ctx, tx, of); err != nil {
			return err
		}
		if err := p.skipLongCount(ctx); err != nil {
			return err
		}
		if r.CountTo > 0 {
			page, err = p.countedPage(ctx)
		} else {
			page, err = p.find(ctx)
		}
		if page.Hints = p.hints; err == nil && page.Total == 0 && r.After.IsZero() {
			page.Hints, err = p.explainNoMatch(ctx)
		}
		return err
	})
	return page, err
}

// skipLongCount makes a quick request uncounted if its count needs more than one window.
func (p *pager) skipLongCount(ctx context.Context) error {
	canEndEarly := p.isByTime() || p.Sort == federation.HighestSeverityFirst
	if !p.Quick || p.cost != scanned || !canEndEarly {
		return nil
	}
	end, err := p.endOf(ctx, window{}, p.limits.Titles)
	p.Uncounted = p.Uncounted || !end.IsZero()
	return err
}

// find fills the page in the cheapest way.
func (p *pager) find(ctx context.Context) (page federation.QueryPage, err error) {
	isDone, err := p.tryShortcuts(ctx)
	if err == nil && !isDone {
		err = p.skipBlocks(ctx)
	}
	if err == nil && p.cost == counted && p.timeColumn() == alertdb.LastRecord { // no index has this order
		var n int
		if n, err = p.countMatches(ctx, p.limits.Titles+1); n > p.limits.Titles {
			p.cost = scanned
		}
	}
	var stop federation.Cursor
	switch {
	case err != nil || isDone:
	case p.cost == counted:
		err = p.searchParts(ctx)
	case p.cost == scanned && p.Uncounted && p.Sort == federation.HighestSeverityFirst:
		stop, err = p.searchSeverities(ctx)
	default:
		stop, err = p.eachWindow(ctx, p.start(), func(w window) (bool, error) {
			err := p.search(ctx, w)
			return !p.Uncounted || !p.isFinal(), err
		})
	}
	if err != nil {
		return page, err
	}
	return p.page(ctx, stop)
}

// searchSeverities searches the alerts of one severity after the other, so that a client can continue where it stops.
func (p *pager) searchSeverities(ctx context.Context) (stop federation.Cursor, err error) {
	all := federation.Severities()
	for _, severity := range all[max(slices.Index(all, p.After.Severity), 0):] {
		if p.excludes(severity) {
			continue
		}
		first := window{severity: severity}
		if severity == p.After.Severity {
			first.after = p.After
		}
		stop, err = p.eachWindow(ctx, first, func(w window) (bool, error) {
			q := p.alerts(w).Where("?", unindexed(w.hasSeverity()))
			if !p.isByID {
				q = p.filtered(w.limit(p.tx.NewSelect().Model((*alertdb.Row)(nil))), w)
			}
			err := p.add(ctx, q, p.isByID)
			return !p.isFull(), err
		})
		if err != nil || p.isFull() {
			break
		} else if !stop.IsZero() {
			stop.Severity = severity
			break
		}
	}
	return stop, err
}

// timeColumn returns the time by which the page is sorted.
func (p *pager) timeColumn() bun.Safe {
	switch p.Sort {
	case federation.LatestChangeFirst:
		return "a.updated_at"
	case federation.LastSeenFirst, federation.EarliestSeenFirst:
		return alertdb.LastRecord
	case federation.NewestFirst, federation.OldestFirst, federation.HighestSeverityFirst:
	}
	return "a.created_at"
}

func (p *pager) isAscending() bool {
	return p.Sort == federation.OldestFirst || p.Sort == federation.EarliestSeenFirst
}

// start returns the first window. If the order is not that of the windows, it adds the position as a condition.
func (p *pager) start() window {
	if p.isByTime() && p.cost == scanned {
		return window{after: p.After, isAscending: p.isAscending()}
	}
	p.filters = append(p.filters, filter{holds: fixed(p.isAfterPosition())})
	return window{}
}

// isAfterPosition returns the condition that the alert a is not on an earlier page.
func (p *pager) isAfterPosition() sqldb.Condition {
	switch {
	case p.After.IsZero():
		return bun.SafeQuery("1 = 1")
	case p.isAscending():
		return bun.SafeQuery("(?, a.id) > (?, ?)", p.timeColumn(), sqldb.Stamp(p.After.At), p.After.ID)
	case p.Sort != federation.HighestSeverityFirst:
		return bun.SafeQuery("(?, a.id) < (?, ?)", p.timeColumn(), sqldb.Stamp(p.After.At), p.After.ID)
	}
	lower := federation.Severities()[slices.Index(federation.Severities(), p.After.Severity)+1:]
	return unindexed(bun.SafeQuery("? OR a.severity = ? AND ?", sqldb.In("a.severity", lower), p.After.Severity,
		comparePosition("<", p.After)))
}

func (p *pager) isByTime() bool {
	return p.Sort == federation.NewestFirst || p.Sort == federation.OldestFirst
}

func (p *pager) isFull() bool { return len(p.found) > p.Limit }

// isFinal reports whether later windows cannot change the page.
func (p *pager) isFinal() bool { return p.isFull() && p.isByTime() }

// search counts the matches in a window, and adds those that belong on the page. A window has a limited number of
// alerts, so it reads the positions of all matches.
func (p *pager) search(ctx context.Context, w window) error {
	if p.isFinal() {
		return p.count(ctx, w)
	}
	if p.Uncounted && p.isByTime() {
		return p.add(ctx, p.alerts(w), p.cost == few || p.isByID)
	}
	return p.addAll(ctx, p.alerts(w))
}

// addAll counts all alerts of a query, and adds those that belong on the page.
func (p *pager) addAll(ctx context.Context, q *bun.SelectQuery) error {
	var found []position
	if err := p.positions(q).Scan(ctx, &found); err != nil {
		return err
	}
	for _, f := range found {
		p.severities[f.Severity]++
	}
	p.keep(found)
	return nil
}

func (p *pager) count(ctx context.Context, w window) error {
	var cells []cell
	matches := p.alerts(w).Column("severity").Limit(sqldb.Unlimited) // so that the groups do not choose the index
	err := p.tx.NewSelect().TableExpr("(?) AS a", matches).ColumnExpr("a.severity, count(*) AS alerts").
		GroupExpr("a.severity").Scan(ctx, &cells)
	for _, c := range cells {
		p.severities[c.Severity] += c.Alerts
	}
	return err
}

func (p *pager) positions(q *bun.SelectQuery) *bun.SelectQuery {
	return q.ColumnExpr("a.id, ? AS at, a.severity", p.timeColumn())
}

// add adds the first alerts of a query to the page. If they are few, it sorts them all, because a walk through the
// queue could read every alert before it has found them.
func (p *pager) add(ctx context.Context, q *bun.SelectQuery, areFew bool) error {
	if q = p.positions(q); areFew {
		q = p.tx.NewSelect().TableExpr("(?) AS a", q.Limit(sqldb.Unlimited))
	}
	order := "at DESC, a.id DESC"
	if p.isAscending() {
		order = "at, a.id"
	}
	var found []position
	err := q.OrderExpr(order).Limit(int64(p.Limit+1)).Scan(ctx, &found)
	p.keep(found)
	return err
}

// keep adds those of the positions that belong on the page.
func (p *pager) keep(found []position) {
	if p.isFull() {
		found = slices.DeleteFunc(found, func(f position) bool { return p.compare(f, p.found[p.Limit]) > 0 })
	}
	p.found = append(p.found, found...)
	slices.SortFunc(p.found, p.compare)
	p.found = p.found[:min(len(p.found), p.Limit+1)]
}

func (p *pager) compare(a, b position) int {
	oldestFirst := cmp.Or(a.At.Compare(b.At.Time), strings.Compare(a.ID, b.ID))
	switch {
	case p.isAscending():
		return oldestFirst
	case p.Sort == federation.HighestSeverityFirst:
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), -oldestFirst)
	}
	return -oldestFirst
}

// page reads the alerts that were found.
func (p *pager) page(ctx context.Context, stop federation.Cursor) (federation.QueryPage, error) {
	ids := make([]string, min(len(p.found), p.Limit))
	for i := range ids {
		ids[i] = p.found[i].ID
	}
	var rows []alertdb.Row
	q := p.tx.NewSelect().Model(&rows).Where("?", sqldb.In("id", ids))
	if p.OnlyState {
		q = q.Column("id", "status", "created_at", "updated_at")
	} else if !p.WithRawLog {
		q = q.ExcludeColumn("raw_log")
	}
	if len(ids) > 0 {
		if err := q.Scan(ctx); err != nil {
			return federation.QueryPage{}, err
		}
	}
	page := federation.QueryPage{Items: make([]federation.Alert, len(ids)), Severities: p.severities}
	for _, r := range rows {
		page.Items[slices.Index(ids, r.ID)] = r.Alert()
	}
	isCounted := len(p.severities) > 0
	if !isCounted {
		for _, f := range p.found[:len(ids)] {
			p.severities[f.Severity]++
		}
	}
	total := 0
	for _, n := range p.severities {
		total += n
	}
	page.QueryTotal = p.total(max(total, len(ids)), stop)
	hasNext := p.isFull() || !stop.IsZero()
	page.Uncounted = p.Quick && p.Uncounted && !isCounted && hasNext
	page.More = page.More || p.hasUncounted || page.Uncounted
	if p.isFull() {
		page.Next = federation.AlertFilter{Sort: p.Sort}.Position(page.Items[p.Limit-1])
	} else if p.isByTime() || stop.Severity != "" {
		page.Next = stop
	}
	return page, nil
}

// MatchingIDs returns those of the given alerts that match a query.
func (s Tables) MatchingIDs(ctx context.Context, of Selection, ids []string) (matching []string, err error) {
	err = s.db.Read(ctx, "comparing alerts with a query", func(ctx context.Context, tx bun.Tx) error {
		p, err := s.plan(ctx, tx, of)
		if err != nil {
			return err
		}
		p.cost = few
		var given []position
		if err := tx.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr("id, created_at AS at").
			Where("?", sqldb.In("id", ids)).Order("created_at", "id").Limit(1).
			Scan(ctx, &given); err != nil || len(given) == 0 {
			return err
		}
		w := window{last: given[0].cursor()}
		q := tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("?", sqldb.In("a.id", ids))
		return p.filtered(q, w).Scan(ctx, &matching)
	})
	return matching, err
}
