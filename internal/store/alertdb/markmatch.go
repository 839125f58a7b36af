package alertdb

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Matching returns conditions on the search marks m. A question matches a mark if one of them holds, and each has an
// index. The first selects a single value, so its index has the order of time. For isIndexing, see [IsIndexing].
func Matching(db bun.IDB, q match.Question, isIndexing bool) (all []sqldb.Condition) {
	head := IndexedPart(q.Value)
	equal := bun.SafeQuery("m.head = ?", head)
	if utf8.RuneCountInString(head) < utf8.RuneCountInString(q.Value) { // the index has only the beginning
		equal = bun.SafeQuery("? AND ?", equal, sqldb.EqualsText(db.NewSelect(), "m.value", q.Value))
	}
	if q.Exact {
		return []sqldb.Condition{equal}
	}
	for _, r := range q.Ranges() {
		if r.From == r.To {
			all = append(all, bun.SafeQuery("m.key = ?", r.From))
		} else {
			all = append(all, bun.SafeQuery("m.key >= ? AND m.key <= ?", r.From, r.To))
		}
	}
	if prefix := q.NamePrefix(); prefix != "" {
		from, until := PrefixRange(prefix)
		all = append(all, bun.SafeQuery("m.head >= ? AND m.head < ? AND m.kind IN (?, ?)", from, until, federation.Asset,
			federation.Technique))
	}
	if isIndexing {
		all = append(all, equal)
	}
	return all
}

// Hit is an alert that matches a question, with one of its matching values.
type Hit struct {
	AlertID   string          `bun:"alert_id"`
	CreatedAt sqldb.Timestamp `bun:"created_at"`
	Value     string          `bun:"value"`
}

// HitFilter limits [FindHits] to some search marks m.
type HitFilter struct {
	Marks []sqldb.Condition
	// Alert is a subquery that returns 1 if the alert of the mark counts, or nil. It runs only for the newest marks.
	Alert      *bun.SelectQuery
	IsIndexing bool
}

// FindHits returns up to limit alerts that match a question, newest first.
func FindHits(ctx context.Context, db bun.IDB, q match.Question, f HitFilter, limit int) ([]Hit, error) {
	var all []Hit
	for i, matching := range Matching(db, q, f.IsIndexing) {
		hits, err := hitFinder{db: db, filter: f, limit: limit}.find(ctx, matching, i == 0)
		if err != nil {
			return nil, err
		}
		all = append(all, hits...)
	}
	all = distinctAlerts(all)
	return all[:min(len(all), limit)], nil
}

// marksPerHit is the number of marks per wanted hit from which sorting all matching marks takes too long.
const marksPerHit = 30

// hitFinder finds the newest alerts whose marks meet a condition.
type hitFinder struct {
	db     bun.IDB
	filter HitFilter
	limit  int
}

// find returns at least the newest hits. The parameter isOrdered says that the index of the condition has this order.
func (h hitFinder) find(ctx context.Context, matching sqldb.Condition, isOrdered bool) ([]Hit, error) {
	all := func() *bun.SelectQuery { return h.db.NewSelect().Model((*MarkRow)(nil)) }
	if isOrdered {
		return h.newest(ctx, func() *bun.SelectQuery { return h.marks(all(), matching) })
	}
	unsorted := func() *bun.SelectQuery { // otherwise the database could read all marks in the order of time
		return h.around(h.marks(all(), matching))
	}
	many := int64(marksPerHit * h.limit)
	isCommon, err := h.around(all().ColumnExpr("1").Where("?", matching)).ColumnExpr("1").Offset(many).Limit(1).Exists(ctx)
	if err != nil {
		return nil, err
	}
	if isCommon { // such as a large network; the newest marks of the site then usually have enough hits
		hits, err := h.newest(ctx, func() *bun.SelectQuery {
			recent := all().OrderExpr("m.created_at DESC").Limit(many)
			return h.marks(h.db.NewSelect().TableExpr("(?) AS m", recent), matching)
		})
		if err != nil || len(hits) >= h.limit {
			return hits, err
		}
	}
	return h.newest(ctx, unsorted)
}

// marks selects the hits among the marks m of a query.
func (h hitFinder) marks(q *bun.SelectQuery, matching sqldb.Condition) *bun.SelectQuery {
	q = q.Column("alert_id", "created_at", "value").Where("?", matching)
	for _, c := range h.filter.Marks {
		q = q.Where("?", c)
	}
	return q
}

// around selects from the result of a query, which the database plans on its own.
func (h hitFinder) around(q *bun.SelectQuery) *bun.SelectQuery {
	return h.db.NewSelect().TableExpr("(?) AS m", q.Limit(sqldb.Unlimited))
}

// newest reads the newest marks of a query until it has enough alerts, because an alert can have many matching marks.
func (h hitFinder) newest(ctx context.Context, marks func() *bun.SelectQuery) ([]Hit, error) {
	for n := 2 * h.limit; ; n *= 8 {
		q := marks().OrderExpr("m.created_at DESC")
		if h.filter.Alert != nil { // with a value instead of EXISTS, PostgreSQL never reads the whole table
			q = h.around(q).Where("(?) = 1", h.filter.Alert)
		}
		var hits []Hit
		if err := q.Limit(int64(n)).Scan(ctx, &hits); err != nil {
			return nil, err
		}
		isAll := len(hits) < n
		if hits = distinctAlerts(hits); isAll || len(hits) >= h.limit {
			return hits, nil
		}
	}
}

// distinctAlerts sorts hits by time, newest first, and keeps the first hit of each alert.
func distinctAlerts(hits []Hit) []Hit {
	slices.SortStableFunc(hits, func(a, b Hit) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt.Time), strings.Compare(b.AlertID, a.AlertID))
	})
	return slices.CompactFunc(hits, func(a, b Hit) bool { return a.AlertID == b.AlertID })
}

// Occurrence says whether a question may match an alert of any site, and an alert of this site.
type Occurrence struct{ Anywhere, Here bool }

// Occurrences checks many questions with few statements. It never misses an alert that [FindHits] finds, but may report
// one too many.
func Occurrences(ctx context.Context, db bun.IDB, all []match.Question) ([]Occurrence, error) {
	found := make([]Occurrence, len(all))
	if len(all) == 0 {
		return found, nil
	}
	isIndexing, err := IsIndexing(ctx, db)
	if err != nil {
		return nil, err
	}
	ranges := map[string][]any{} // by column
	add := func(column string, n int, from, to string) {
		ranges[column] = append(ranges[column], bun.SafeQuery("(?, ?, ?)", n, from, to))
	}
	for n, q := range all {
		if q.Exact || isIndexing {
			add("m.head", n, IndexedPart(q.Value), IndexedPart(q.Value))
		}
		if prefix := q.NamePrefix(); prefix != "" {
			from, until := PrefixRange(prefix)
			add("m.head", n, from, until)
		}
		if !q.Exact {
			for _, r := range q.Ranges() {
				add("m.key", n, r.From, r.To)
			}
		}
	}
	for column, values := range ranges {
		first := func() *bun.SelectQuery {
			return db.NewSelect().Model((*MarkRow)(nil)).ColumnExpr("1").
				Where("?0 >= r.column2 AND ?0 <= r.column3", bun.Ident(column)).OrderExpr("?", bun.Ident(column)).Limit(1)
		}
		for some := range slices.Chunk(values, 2000) {
			var rows []struct {
				N    int  `bun:"n"`
				Here bool `bun:"here"`
			}
			if err := db.NewSelect().TableExpr("(VALUES ?) AS r", bun.List(some)).ColumnExpr("r.column1 AS n").
				ColumnExpr("(?) IS NOT NULL AS here", first().Where("m.site = ''")).Where("(?) = 1", first()).
				Scan(ctx, &rows); err != nil {
				return nil, err
			}
			for _, r := range rows {
				found[r.N] = Occurrence{Anywhere: true, Here: found[r.N].Here || r.Here}
			}
		}
	}
	return found, nil
}
