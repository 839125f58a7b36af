package querydb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/worddb"
)

// IndexWords computes up to limit blocks of the index of words, and returns their number.
func (s Tables) IndexWords(ctx context.Context, limit int) (n int, err error) {
	const doing = "indexing the words of alerts"
	if first, err := worddb.FirstChange(ctx, s.db.Reader); err != nil || first.IsZero() {
		return 0, sqldb.Failed(doing, err)
	}
	err = s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) (err error) {
		n, err = worddb.Update(ctx, tx, limit)
		return err
	})
	return n, err
}

// word contains the parts of a condition for which the index of words can skip blocks: that of a term without a field,
// or of a pattern for values that begins with a wildcard. One of the parts must hold.
type word struct {
	filter      int // index in the filters of the plan
	not         bool
	patterns    []query.Pattern
	inText      *sqldb.Condition // the alert a matches one of the patterns; nil if they are for values
	inMark      sqldb.Condition  // the mark m matches one of them
	matchesMark sqldb.Condition  // the mark m matches in another way, which has an index
	others      []condition      // they select few alerts
}

// skipBlocks changes the filters of words so that they read only the alerts that the index of words leaves. If it
// leaves few for one word, the plan needs no windows.
func (p *plan) skipBlocks(ctx context.Context) error {
	words := p.words
	if p.words = nil; p.cost == few {
		return nil
	}
	plain := p.filters
	p.filters = slices.Clone(plain)
	for _, w := range words {
		spans, err := worddb.Candidates(ctx, p.tx, w.patterns)
		if err != nil {
			return err
		} else if spans == nil {
			continue
		}
		marks, err := p.countMarks(ctx, w.matchesMark, p.limits.Titles+1)
		if err != nil {
			return err
		} else if marks > p.limits.Titles {
			continue
		}
		if !w.not {
			left, err := p.countInSpans(ctx, spans)
			if err != nil {
				return err
			}
			if left <= p.limits.Titles { // the other words are compared with each of these alerts
				p.filters, p.cost = slices.Clone(plain), few
				p.readOnlySpans(w, spans)
				p.lead(w)
				return nil
			}
		}
		if p.readOnlySpans(w, spans); !w.not && !p.isByID {
			p.lead(w)
		}
	}
	return nil
}

// readOnlySpans changes the filter of a word to a list of the IDs of its alerts.
func (p *plan) readOnlySpans(w word, spans []worddb.Span) {
	p.filters[w.filter].holds = func(in window) sqldb.Condition {
		switch ids := p.idsWith(w, spans, in); {
		case w.not:
			return bun.SafeQuery("a.id NOT IN (?)", ids)
		case p.tx.Dialect().Name() == dialect.PG && p.filters[w.filter].leads: // makes it look up each ID
			return bun.SafeQuery("a.id = ANY (ARRAY(?))", ids)
		default:
			return bun.SafeQuery("a.id IN (?)", ids)
		}
	}
}

// lead makes the database start from the alerts with a word.
func (p *plan) lead(w word) {
	p.isByID = true
	for i := range p.filters {
		p.filters[i].leads = i == w.filter
	}
}

// countInSpans counts the alerts in spans until it knows whether they fit into one window.
func (p *plan) countInSpans(ctx context.Context, spans []worddb.Span) (int, error) {
	bounds := p.boundsOf(spans, window{})
	if len(bounds) == 0 {
		return 0, nil
	}
	all := bun.SafeQuery("1 = 1")
	times := p.inSpans(bounds, "created_at", "alerts AS a", all, all)
	return p.countTo(ctx, p.tx.NewSelect().TableExpr("(?) AS a", times), p.limits.Titles+1)
}

// marks selects the alerts of the search marks with a condition.
func (p *plan) marks(c sqldb.Condition) *bun.SelectQuery {
	return p.tx.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("alert_id").Where("?", c)
}

// idsWith returns a query for the alerts in a window that have a word. It reads the texts only in the given spans.
func (p *plan) idsWith(w word, spans []worddb.Span, in window) sqldb.Condition {
	all := []any{p.marks(w.matchesMark).Where("?", unindexed(in.containsTime("m.created_at")))}
	for _, c := range w.others {
		all = append(all, p.tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id").Where("?", c(in)))
	}
	if bounds := p.boundsOf(spans, in); len(bounds) > 0 {
		inAlerts := func(c sqldb.Condition) sqldb.Condition {
			return p.inSpans(bounds, "id", "alerts AS a", in.hasSeverity(), c)
		}
		if w.inText != nil {
			all = append(all, inAlerts(*w.inText))
		}
		if in.severity == "" {
			all = append(all, p.inSpans(bounds, "alert_id", "alert_marks AS m", bun.SafeQuery("1 = 1"), w.inMark))
		} else {
			all = append(all, inAlerts(p.hasOwnMark(w.inMark)))
		}
	}
	return bun.SafeQuery("?"+strings.Repeat(" UNION ALL ?", len(all)-1), all...)
}

// boundsOf returns the parts of the spans that are in a window, as rows for [plan.inSpans].
func (p *plan) boundsOf(spans []worddb.Span, in window) (bounds []any) {
	row := "(?, ?)"
	if p.tx.Dialect().Name() == dialect.PG {
		row = "(?::timestamptz, ?::timestamptz)"
	}
	oldest, newest := in.times()
	for _, s := range spans {
		after, until := sqldb.Latest(s.After.Time, sqldb.Latest(oldest, p.received.From).Add(-time.Microsecond)), s.Until.Time
		for _, end := range []time.Time{newest, p.received.Until} {
			if !end.IsZero() && end.Before(until) {
				until = end
			}
		}
		if after.Before(until) {
			bounds = append(bounds, bun.SafeQuery(row, sqldb.Stamp(after), sqldb.Stamp(until)))
		}
	}
	return bounds
}

// inSpans selects a column of the rows of a table that are within the bounds, and meet two conditions. Only the first
// one may choose the index.
func (p *plan) inSpans(bounds []any, column, table bun.Safe, leading, other sqldb.Condition) sqldb.Condition {
	const conditions = "created_at > s.column1 AND created_at <= s.column2 AND ?3 AND ?4"
	join := "SELECT ?0 FROM (VALUES ?1) AS s CROSS JOIN ?2 WHERE " + conditions
	if p.tx.Dialect().Name() == dialect.PG { // the offset makes it read one span after the other
		join = "SELECT ?0 FROM (VALUES ?1) AS s, LATERAL (SELECT ?0 FROM ?2 WHERE " + conditions + " OFFSET 0) AS found"
	}
	return bun.SafeQuery(join, column, bun.List(bounds), table, leading, unindexed(other))
}
