package listdb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/meshdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// A query with one condition uses an index in the order of the queue, so the cost of a page does not depend on the
// number of alerts. A query with a text or with several conditions has no such index. It examines a limited number of
// alerts, and its page may end early. See docs/adr/0014-a-search-looks-so-far.md.

// position is the position of an alert in the queue.
type position struct {
	ID        string          `bun:"id"`
	CreatedAt sqldb.Timestamp `bun:"created_at"`
}

func (s position) cursor() federation.Cursor {
	return federation.Cursor{At: s.CreatedAt.Time, ID: s.ID}
}

// filterColumns are the columns that filters and the text search use.
var filterColumns = slices.Concat([]string{"title", "severity", "source", "origin_site", "tlp"}, workColumns)

// condition adds a WHERE condition to a query. For each condition there is an index in the order of the queue.
type condition func(*bun.SelectQuery) *bun.SelectQuery

func conditionsOf(of federation.AlertQuery) []condition {
	var all []condition
	where := func(query string, args ...any) {
		all = append(all, func(q *bun.SelectQuery) *bun.SelectQuery { return q.Where(query, args...) })
	}
	if of.Severity != "" {
		where("severity = ?", of.Severity)
	}
	if of.Status != "" {
		where("status = ?", of.Status)
	}
	if of.TLP != "" {
		where("tlp = ?", of.TLP)
	}
	if of.Source != "" {
		where("source = ?", of.Source)
	}
	site, one := strings.CutPrefix(of.Origin, federation.OriginSitePrefix)
	switch {
	case one:
		where("source = ?", federation.FederatedSource+site)
	case of.Origin == federation.OriginLocal:
		where("origin_site IS NULL")
	case of.Origin == federation.OriginPeers:
		where("origin_site IS NOT NULL")
	}
	return all
}

// findPage returns the positions of the alerts on a page, followed by the position of the next alert if there is one.
// If the search reached its limit before the page was full, end is the position at which it stopped; otherwise end is
// zero. Beyond end, the result contains only alerts with an IOC or a technique that begins with the text.
func findPage(ctx context.Context, tx bun.Tx, limits sqldb.SearchLimits,
	of federation.AlertQuery) (found []position, end federation.Cursor, err error) {
	indexed := conditionsOf(of)
	all := withOpen(indexed, of.Open)
	text := strings.ToLower(strings.TrimSpace(of.Text))
	if uuid.Validate(text) == nil {
		found, err := findByID(ctx, tx, text, all)
		return found, federation.Cursor{}, err
	}
	prefix := text // of IOCs, techniques and assets
	if term, err := federation.ParseSearchTerm(text); err == nil {
		prefix = strings.ToLower(term.Value)
	}
	if text == "" && len(all) <= 1 {
		q := inPageOrder(InRange(selectPositions(tx), of), of)
		for _, only := range all {
			q = only(q)
		}
		err = q.Limit(int64(of.Limit+1)).Scan(ctx, &found)
		return found, federation.Cursor{}, err
	}
	var marked []position
	few := true // marks begin with the text
	if text != "" {
		if few, err = hasFewMarks(ctx, tx, limits, prefix); err == nil && few {
			marked, err = findByMarks(ctx, tx, limits, of, prefix, all)
		}
		if err != nil {
			return nil, federation.Cursor{}, err
		}
	}
	most := limits.Rows
	if len(all) == 0 && few {
		most = limits.Titles
	}
	candidates, end, err := selectCandidates(ctx, tx, of, indexed, most)
	if err != nil {
		return nil, federation.Cursor{}, err
	}
	q := tx.NewSelect().Column("id", "created_at").TableExpr("(?) AS c", candidates)
	for _, each := range all {
		q = each(q)
	}
	if text != "" {
		q = q.WhereGroup(" AND ", func(q *bun.SelectQuery) *bun.SelectQuery {
			q = q.WhereGroup("", func(q *bun.SelectQuery) *bun.SelectQuery {
				for _, word := range strings.Fields(text) {
					q = q.Where("?", sqldb.ContainsText(q, "title", word))
				}
				return q
			})
			if few {
				return q
			}
			return q.WhereOr("EXISTS (?)", marksWithPrefix(tx, prefix).Where("m.created_at = c.created_at").
				Where("m.alert_id = c.id"))
		})
	}
	if err := inPageOrder(q, of).Limit(int64(of.Limit+1)).Scan(ctx, &found); err != nil {
		return nil, federation.Cursor{}, err
	}
	found = mergePositions(of, found, marked)
	if len(found) > of.Limit && !end.IsZero() && compareInPageOrder(of, found[of.Limit].cursor(), end) <= 0 {
		end = federation.Cursor{} // the page was full before the limit
	}
	return found, end, nil
}

// findByID returns the alert that has the given ID at this site or at its origin.
func findByID(ctx context.Context, tx bun.Tx, id string, all []condition) (found []position, err error) {
	var sites []federation.SiteID
	if err := tx.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").Scan(ctx, &sites); err != nil {
		return nil, err
	}
	hashes := []string{""}
	for _, site := range sites {
		hashes = append(hashes, federation.ReplayHash(site, id))
	}
	q := selectPositions(tx).WhereGroup(" AND ", func(q *bun.SelectQuery) *bun.SelectQuery {
		return q.Where("id = ?", id).WhereOr("dedup_hash IN ?", bun.Tuple(hashes))
	})
	for _, each := range all {
		q = each(q)
	}
	return found, q.Scan(ctx, &found)
}

// selectPositions starts a query of the positions of alerts.
func selectPositions(tx bun.IDB) *bun.SelectQuery {
	return tx.NewSelect().Model((*alertdb.Row)(nil)).Column("id", "created_at")
}

// InRange limits a query to the period of a page, and to the alerts before or after its cursor.
func InRange(q *bun.SelectQuery, of federation.AlertQuery) *bun.SelectQuery {
	if !of.Since.IsZero() {
		q = q.Where("created_at >= ?", sqldb.Stamp(of.Since))
	}
	if !of.Until.IsZero() {
		q = q.Where("created_at < ?", sqldb.Stamp(of.Until))
	}
	switch {
	case !of.Before.IsZero():
		q = q.Where("(created_at, id) > (?, ?)", sqldb.Stamp(of.Before.At), of.Before.ID)
	case !of.After.IsZero():
		q = q.Where("(created_at, id) < (?, ?)", sqldb.Stamp(of.After.At), of.After.ID)
	}
	return q
}

// inPageOrder sorts alerts in the order in which a page is filled: newest first, or oldest first for a page of newer
// alerts.
func inPageOrder(q *bun.SelectQuery, of federation.AlertQuery) *bun.SelectQuery {
	if of.Before.IsZero() {
		return q.OrderExpr("created_at DESC, id DESC")
	}
	return q.OrderExpr("created_at ASC, id ASC")
}

// compareInPageOrder returns a negative number if a comes before b in the order of [inPageOrder].
func compareInPageOrder(of federation.AlertQuery, a, b federation.Cursor) int {
	order := cmp.Or(a.At.Compare(b.At), strings.Compare(a.ID, b.ID))
	if of.Before.IsZero() {
		return -order
	}
	return order
}

// mergePositions merges the results of two searches without duplicates. It returns at most one position more than fits
// on the page.
func mergePositions(of federation.AlertQuery, a, b []position) []position {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(a, b position) int { return compareInPageOrder(of, a.cursor(), b.cursor()) })
	all = slices.CompactFunc(all, func(a, b position) bool { return a.ID == b.ID })
	return all[:min(len(all), of.Limit+1)]
}

// selectCandidates selects the next alerts that match the most selective condition, but at most limit alerts. The
// result end is the position of the last selected alert, or zero if fewer alerts match.
func selectCandidates(ctx context.Context, tx bun.IDB, of federation.AlertQuery, all []condition,
	limit int) (candidates *bun.SelectQuery, end federation.Cursor, err error) {
	columns := filterColumns
	if len(all) == 0 { // one index contains all that the text search needs
		all, columns = []condition{func(q *bun.SelectQuery) *bun.SelectQuery { return q }}, []string{"title"}
	}
	for _, c := range all {
		var last []position
		if err := c(inPageOrder(InRange(selectPositions(tx), of), of)).Offset(int64(limit-1)).Limit(1).
			Scan(ctx, &last); err != nil {
			return nil, federation.Cursor{}, err
		}
		next := c(inPageOrder(InRange(selectPositions(tx), of), of)).Column(columns...).Limit(int64(limit))
		if len(last) == 0 {
			return next, federation.Cursor{}, nil
		}
		if candidates == nil || compareInPageOrder(of, last[0].cursor(), end) > 0 {
			candidates, end = next, last[0].cursor()
		}
	}
	return candidates, end, nil
}

// marksWithPrefix selects the alert IDs of the search marks that begin with the text.
func marksWithPrefix(tx bun.IDB, text string) *bun.SelectQuery {
	from, until := alertdb.PrefixRange(text)
	return tx.NewSelect().Model((*alertdb.MarkRow)(nil)).ColumnExpr("alert_id").Where("head >= ?", from).
		Where("head < ?", until)
}

// hasFewMarks reports whether at most limits.Marks search marks begin with the text.
func hasFewMarks(ctx context.Context, tx bun.IDB, limits sqldb.SearchLimits, text string) (bool, error) {
	var marks int
	err := tx.NewSelect().ColumnExpr("count(*)").
		TableExpr("(?) AS few", marksWithPrefix(tx, text).Limit(int64(limits.Marks+1))).Scan(ctx, &marks)
	return marks <= limits.Marks, err
}

// findByMarks returns the next alerts with a search mark that begins with the text, but at most one more than fits on
// the page. It reads the search marks first. This is fast because the caller has checked hasFewMarks, so no other
// condition is more selective.
func findByMarks(ctx context.Context, tx bun.IDB, limits sqldb.SearchLimits, of federation.AlertQuery, text string,
	all []condition) ([]position, error) {
	marked := selectPositions(tx).Column(filterColumns...).
		Where("id IN (?)", marksWithPrefix(tx, text).Limit(int64(limits.Marks))).Limit(int64(limits.Marks))
	q := InRange(tx.NewSelect().Column("id", "created_at").TableExpr("(?) AS c", marked), of)
	for _, each := range all {
		q = each(q)
	}
	var found []position
	err := inPageOrder(q, of).Limit(int64(of.Limit+1)).Scan(ctx, &found)
	return found, err
}
