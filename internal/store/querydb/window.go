package querydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// window is a part of the queue: the alerts after one position, up to and including another. A zero position is no
// limit. A query that no index answers searches one window after the other, so that it can stop at its limit of time.
type window struct {
	after, last federation.Cursor
	isAscending bool
	isSmall     bool                // it has so few alerts that reading the marks of each is cheapest
	severity    federation.Severity // of all its alerts; empty: any
}

// hasSeverity returns the condition that the alert a has the severity of the window.
func (w window) hasSeverity() sqldb.Condition {
	if w.severity == "" {
		return bun.SafeQuery("1 = 1")
	}
	return bun.SafeQuery("a.severity = ?", w.severity)
}

func (w window) limit(q *bun.SelectQuery) *bun.SelectQuery {
	// PostgreSQL does not see a range in two comparisons of rows, and would read the whole table.
	return w.limitPosition(q).Where("? AND ?", w.hasSeverity(), w.containsTime("a.created_at"))
}

// limitPosition limits a query to the window without choosing an index.
func (w window) limitPosition(q *bun.SelectQuery) *bun.SelectQuery {
	after, upTo := "<", ">="
	if w.isAscending {
		after, upTo = ">", "<="
	}
	if !w.after.IsZero() {
		q = q.Where("?", unindexed(comparePosition(after, w.after)))
	}
	if !w.last.IsZero() {
		q = q.Where("?", unindexed(comparePosition(upTo, w.last)))
	}
	return q
}

// comparePosition returns a condition that compares the alert a with a position in the order of time.
func comparePosition(operator string, with federation.Cursor) sqldb.Condition {
	return bun.SafeQuery("(a.created_at, a.id) "+operator+" (?, ?)", sqldb.Stamp(with.At), with.ID)
}

// times returns the ends of the window. A zero time is no limit.
func (w window) times() (oldest, newest time.Time) {
	if w.isAscending {
		return w.after.At, w.last.At
	}
	return w.last.At, w.after.At
}

// containsTime returns the condition that a column is in the time of the window.
func (w window) containsTime(column bun.Safe) sqldb.Condition {
	c := bun.SafeQuery("1 = 1")
	oldest, newest := w.times()
	if !newest.IsZero() {
		c = bun.SafeQuery("? <= ?", column, sqldb.Stamp(newest))
	}
	if !oldest.IsZero() {
		c = bun.SafeQuery("? AND ? >= ?", c, column, sqldb.Stamp(oldest))
	}
	return c
}

// position is the place of an alert in an order.
type position struct {
	ID       string              `bun:"id"`
	At       sqldb.Timestamp     `bun:"at"` // the time by which the order sorts
	Severity federation.Severity `bun:"severity"`
}

func (p position) cursor() federation.Cursor { return federation.Cursor{At: p.At.Time, ID: p.ID} }

// eachWindow calls search for the windows after a position, until it returns false. If the time has run out before, the
// result is the position up to which it has searched. A plan that an index answers has a single window.
func (p *plan) eachWindow(ctx context.Context, w window,
	search func(window) (more bool, err error)) (stop federation.Cursor, err error) {
	if err := p.skipBlocks(ctx); err != nil {
		return stop, err
	}
	if p.deadline.IsZero() {
		p.deadline = time.Now().Add(p.Time)
	}
	for ; ; w.after = w.last {
		w.last = federation.Cursor{}
		if p.cost == scanned {
			if w.last, err = p.endOf(ctx, w, p.limits.Titles); err != nil {
				return stop, err
			}
		}
		if more, err := search(w); err != nil || !more || w.last.IsZero() {
			return stop, err
		}
		if !time.Now().Before(p.deadline) {
			return w.last, nil
		}
	}
}

// inPeriod limits a query to the time of arrival that all matches have.
func (p *plan) inPeriod(q *bun.SelectQuery) *bun.SelectQuery {
	return alertdb.InRange(q, federation.AlertQuery{Since: p.received.From, Until: p.received.Until})
}

// endOf returns the last position of a window with the given size, or zero if it reaches the end of the queue.
func (p *plan) endOf(ctx context.Context, w window, size int) (federation.Cursor, error) {
	q := p.inPeriod(w.limit(p.tx.NewSelect().Model((*alertdb.Row)(nil)))).ColumnExpr("id, created_at AS at")
	if w.isAscending {
		q = q.Order("created_at", "id")
	} else {
		q = alertdb.NewestFirst(q)
	}
	var last []position
	if err := q.Offset(int64(size-1)).Limit(1).Scan(ctx, &last); err != nil || len(last) == 0 {
		return federation.Cursor{}, err
	}
	return last[0].cursor(), nil
}

// total returns the number of matches with the reasons why there may be more.
func (p *plan) total(n int, stop federation.Cursor) federation.QueryTotal {
	t := federation.QueryTotal{Total: n, Indexing: p.mayMiss, TooManyIndicators: p.HasMoreWatched}
	isCut := p.OpenOnlyAtOrigin && len(p.work) == p.limits.Counted
	if t.More = t.Indexing || t.TooManyIndicators || isCut || !stop.IsZero(); !stop.IsZero() {
		t.SearchedTo = &stop.At
	}
	return t
}

// EachWindow calls read with queries of the matching alerts a, newest first. isComplete is false if time has run out.
func EachWindow(ctx context.Context, db *sqldb.DB, tx bun.IDB, of Selection,
	read func(*bun.SelectQuery) (more bool, err error)) (isComplete bool, err error) {
	of.readsRows = true
	p, err := New(db).plan(ctx, tx, of)
	if err != nil {
		return false, err
	}
	if p.cost == counted { // one window would have the whole history
		p.cost = scanned
	}
	stop, err := p.eachWindow(ctx, window{}, func(w window) (bool, error) { return read(p.alerts(w)) })
	return stop.IsZero(), err
}

// Filter returns a function that limits a query of the alerts a to the matches, without changing its index.
func Filter(ctx context.Context, db *sqldb.DB, tx bun.IDB,
	of Selection) (func(*bun.SelectQuery) *bun.SelectQuery, error) {
	p, err := New(db).plan(ctx, tx, of)
	if err != nil {
		return nil, err
	}
	p.cost = few
	return func(q *bun.SelectQuery) *bun.SelectQuery { return p.filtered(q, window{}) }, nil
}
