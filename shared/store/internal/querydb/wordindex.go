package querydb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
	"github.com/auroramesh/auroramesh/shared/store/internal/worddb"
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

// word contains the parts of the condition for a term without a field. One of them must hold.
type word struct {
	filter         int // index in the filters of the plan
	not            bool
	patterns       []query.Pattern
	inText, inMark sqldb.Condition // the alert a or its mark m matches one of the patterns
	matchesMark    sqldb.Condition // the mark m matches the word as a value; it has an index
	others         []condition     // they select few alerts
}

// skipBlocks changes the filters of words so that they read only the alerts that the index of words leaves.
func (p *plan) skipBlocks(ctx context.Context) error {
	words := p.words
	p.words, p.filters = nil, slices.Clone(p.filters)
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
		if !w.not && !p.isByID {
			p.isByID = true
			for i := range p.filters {
				p.filters[i].leads = i == w.filter
			}
		}
	}
	return nil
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
	const inSpan = "created_at > s.column1 AND created_at <= s.column2"
	join := "SELECT ?0 FROM (VALUES ?1) AS s CROSS JOIN ?2 WHERE " + inSpan + " AND (?3) IS TRUE"
	bounds := "(?, ?)"
	if p.tx.Dialect().Name() == dialect.PG { // the offset makes it read one span after the other
		join = "SELECT ?0 FROM (VALUES ?1) AS s, LATERAL (SELECT ?0 FROM ?2 WHERE " + inSpan + " AND ?3 OFFSET 0) AS found"
		bounds = "(?::timestamptz, ?::timestamptz)"
	}
	var values []any
	oldest, newest := in.times()
	for _, s := range spans {
		after, until := sqldb.Latest(s.After.Time, sqldb.Latest(oldest, p.received.From).Add(-time.Microsecond)), s.Until.Time
		for _, end := range []time.Time{newest, p.received.Until} {
			if !end.IsZero() && end.Before(until) {
				until = end
			}
		}
		if after.Before(until) {
			values = append(values, bun.SafeQuery(bounds, sqldb.Stamp(after), sqldb.Stamp(until)))
		}
	}
	if len(values) > 0 {
		all = append(all, bun.SafeQuery(join, bun.Safe("id"), bun.List(values), bun.Safe("alerts AS a"), w.inText),
			bun.SafeQuery(join, bun.Safe("alert_id"), bun.List(values), bun.Safe("alert_marks AS m"), w.inMark))
	}
	return bun.SafeQuery("?"+strings.Repeat(" UNION ALL ?", len(all)-1), all...)
}
