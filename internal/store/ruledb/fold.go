package ruledb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// foldTime is the time after which a page has no folds, so that the queue still answers.
const foldTime = 4 * time.Second

// folder builds one page of the folded queue. It reads the alerts that differ from the others of their rule, and only
// counts the plain ones in an index.
type folder struct {
	db    *sqldb.DB
	tx    bun.IDB
	of    querydb.Selection
	after federation.Cursor
	limit int
	// filter applies the terms that the index of the rules answers.
	filter func(*bun.SelectQuery) *bun.SelectQuery
	storms []stormdb.Row
	// The alerts that were read so far.
	byID   map[string]*member
	byRule map[ruleKey][]*member

	isMixed    bool // see [alertrule.Fold.IsMixed]
	omitsOwned bool
	hasAll     bool // all matches were read
}

// FoldAlerts returns a page of the matches of a query, highest severity first, in which many alerts of one rule or
// storm take one row. The selection needs its indicators. If [alertrule.CanFold] rejects the query, the page has no
// folds.
func (s Tables) FoldAlerts(ctx context.Context, of querydb.Selection, after federation.Cursor,
	limit int) (page alertrule.Page, err error) {
	f := folder{db: s.db, of: of, after: after, limit: limit, byID: map[string]*member{}, byRule: map[ruleKey][]*member{}}
	of.HasMoreWatched = of.HasMoreWatched && of.Query.Mentions(query.State, query.Watched)
	page.QueryPage, err = querydb.New(s.db).QueryAlerts(ctx, of,
		querydb.PageRequest{Sort: federation.HighestSeverityFirst, After: after, Limit: limit})
	if err != nil || !alertrule.CanFold(of.Query) {
		return page, err
	}
	limited, cancel := context.WithTimeout(ctx, foldTime)
	defer cancel()
	unfolded := page
	err = s.db.Read(limited, "folding alerts", func(ctx context.Context, tx bun.Tx) (err error) {
		f.tx = tx
		if f.storms, err = stormdb.All(ctx, tx); err != nil {
			return err
		}
		if after.IsZero() && page.SearchedTo == nil { // on a quiet day, the page needs no pass over all rules
			if may, err := f.mayFold(ctx, page.Items); err != nil || !may {
				return err
			}
		}
		if err := sqldb.PreferIndexes(ctx, tx); err != nil {
			return err
		}
		if ok, err := f.readExceptions(ctx); err != nil || !ok {
			return err
		}
		rows, err := f.rows(ctx)
		if err != nil {
			return err
		}
		return f.fill(ctx, &page, rows)
	})
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return unfolded, nil
	}
	return page, err
}

// mayFold reports whether one of the alerts can belong to a fold.
func (f *folder) mayFold(ctx context.Context, alerts []federation.Alert) (bool, error) {
	if len(alerts) == 0 || len(f.storms) > 0 || slices.ContainsFunc(alerts, federation.WorkClosedAtOrigin.Matches) {
		return len(alerts) > 0, nil
	}
	rules := make([]int64, len(alerts))
	for i, a := range alerts {
		rules[i] = rulename.Key(a.Title)
	}
	some := workdb.ByRule(f.tx, federation.Severities()...).Column("rule").Where("a.rule IN ?", bun.Tuple(rules)).
		Order("severity", "rule").Limit(int64(len(rules)*alertrule.MaxUnfolded + 1))
	return f.tx.NewSelect().TableExpr("(?) AS s", some).Column("rule").Group("rule").
		Having("count(*) > ?", alertrule.MaxUnfolded).Exists(ctx)
}

// read adds the alerts of a query that are not known yet. It then calls mark for each alert of the query, unless nil.
func (f *folder) read(ctx context.Context, alerts *bun.SelectQuery, mark func(*member)) error {
	members, err := readMembers(ctx, f.of.Own, alerts)
	for _, m := range members {
		if f.byID[m.id] == nil && !f.hasAll {
			f.byID[m.id], f.byRule[m.ruleKey] = m, append(f.byRule[m.ruleKey], m)
		}
		if known := f.byID[m.id]; known != nil && mark != nil {
			mark(known)
		}
	}
	return err
}

// readMatches is [folder.read] for the matches of a query. isComplete is false if the time has run out.
func (f *folder) readMatches(ctx context.Context, q query.Query, mark func(*member)) (isComplete bool, err error) {
	of := f.of
	of.Query = q
	return querydb.EachWindow(ctx, f.db, f.tx, of, func(alerts *bun.SelectQuery) (bool, error) {
		return true, f.read(ctx, alerts, mark)
	})
}

// readExceptions reads the alerts that their origin has ended, and those with a storm or an indicator. For a query that
// names owners, it reads all matches, and ok is false if these are too many.
func (f *folder) readExceptions(ctx context.Context) (ok bool, err error) {
	if alertrule.NamesOwners(f.of.Query) {
		if f.hasAll, err = f.readMatches(ctx, f.of.Query, nil); err != nil || !f.hasAll {
			return false, err
		}
	}
	f.omitsOwned = !f.hasAll && len(f.of.Query.Of(query.Owner)) > 0
	indexed := f.of
	indexed.Query = f.of.Query.Without(query.Status).Without(query.Owner)
	if f.filter, err = querydb.Filter(ctx, f.db, f.tx, indexed); err != nil {
		return false, err
	}
	ended := f.tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", workdb.IsEndedButTouched(f.of.Own))
	if err := f.read(ctx, f.filter(ended), nil); err != nil {
		return false, err
	}
	for _, s := range f.storms {
		if err := f.read(ctx, f.filter(needingWork(f.tx, f.of.Own, s)),
			func(m *member) { m.storms = append(m.storms, s.ID) }); err != nil {
			return false, err
		}
	}
	if f.isMixed = f.of.HasMoreWatched; len(f.of.Watched) > 0 {
		watched := append(f.of.Query.Without(query.Owner), query.Term{Field: query.State, Values: []string{query.Watched}})
		ok, err = f.readMatches(ctx, watched, func(m *member) { m.isWatched = true })
		f.isMixed = f.isMixed || !ok // no query could select exactly the other alerts
	}
	return true, err
}

// rows returns the rows from the position on. If they are more than the limit, later ones can be missing.
func (f *folder) rows(ctx context.Context) (all []row, err error) {
	for _, severity := range federation.Severities() {
		if len(all) > f.limit || !f.after.IsZero() && severity.Rank() > f.after.Severity.Rank() ||
			!f.of.Query.Of(query.Severity).MatchesEvent("", federation.Alert{Severity: severity}) {
			continue
		}
		if all, err = f.addRules(ctx, append(all, f.stormRows(severity)...), severity); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (f *folder) stormRows(severity federation.Severity) (rows []row) {
	members := map[string][]*member{}
	for _, m := range f.byID {
		for _, id := range m.storms {
			if m.Severity == severity {
				members[id] = append(members[id], m)
			}
		}
	}
	for _, s := range f.storms {
		if some := members[s.ID]; len(some) > 0 {
			rows = append(rows, f.rowsOf(f.newFamily(ruleKey{sensorKey: some[0].sensorKey, Severity: severity}, s, some))...)
		}
	}
	return rows
}

// fill replaces the items of a page by the first rows.
func (f *folder) fill(ctx context.Context, page *alertrule.Page, rows []row) (err error) {
	page.Folds, page.SearchedTo = map[string]alertrule.Fold{}, nil
	rows, page.Next = firstPage(rows, f.limit)
	shares := examined(rows)
	for i, r := range rows {
		if r.plain == nil {
			continue
		}
		if rows[i].ids, err = f.unread(ctx, *r.plain, shares[r.fold]); err != nil {
			return err
		}
		if r.fold.Work.IsTaken, err = f.areTaken(ctx, *r.plain); err != nil {
			return err
		}
	}
	if page.Items, err = describe(ctx, f.tx, rows); err != nil {
		return err
	}
	for i, r := range rows {
		if r.fold != nil {
			page.Folds[page.Items[i].ID] = *r.fold
		}
	}
	recount(page)
	return nil
}

// recount corrects the totals of a page by its rows, which were read a moment later.
func recount(page *alertrule.Page) {
	shown := map[federation.Severity]int{}
	for _, a := range page.Items {
		if page.Folds[a.ID].IsMixed { // some of its alerts have a second row
			return
		}
		shown[a.Severity] += max(page.Folds[a.ID].Alerts, 1)
	}
	for _, s := range federation.Severities() {
		if isWhole := s.Rank() > page.Next.Severity.Rank(); isWhole || shown[s] > page.Severities[s] {
			page.Total += shown[s] - page.Severities[s]
			if page.Severities[s] = shown[s]; shown[s] == 0 {
				delete(page.Severities, s)
			}
		}
	}
	page.More = page.More && !page.Next.IsZero()
}
