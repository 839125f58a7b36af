package querydb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Selection is a query with all that is needed to answer it.
type Selection struct {
	Query query.Query
	Own   federation.SiteID
	// Watched are the indicators for which is:watched stands.
	Watched []match.Question
	// HasMoreWatched is set if Watched lacks some of them.
	HasMoreWatched bool
	// OpenOnlyAtOrigin limits a query for owners to the alerts that this site has closed, and their origin has not.
	OpenOnlyAtOrigin bool
	// Time limits the search of a query that no index answers. Planning does not count.
	Time time.Duration
	// endsEarly is set if the search ends with the first matches in the order of time.
	endsEarly bool
	// readsRows is set if the caller needs columns that are not in the index of the cells.
	readsRows bool
}

// condition returns a condition on the alerts a in a window.
type condition func(window) sqldb.Condition

func fixed(c sqldb.Condition) condition { return func(window) sqldb.Condition { return c } }

func where(text string, args ...any) condition { return fixed(bun.SafeQuery(text, args...)) }

func anyOf(all []condition) condition {
	return func(w window) sqldb.Condition {
		each := make([]sqldb.Condition, len(all))
		for i, c := range all {
			each[i] = c(w)
		}
		return sqldb.Or(each...)
	}
}

// cost says how the database finds the alerts that a condition selects.
type cost int

const (
	few     cost = iota // an index finds them, and they are few
	counted             // the index alerts_counts has all columns
	scanned             // the database must read each alert
)

// unindexed returns a condition for which the database chooses no index. SQLite has no statistics here, and expects
// about ten rows for each value of a column. So it would prefer the index of a status to that of a rare value.
func unindexed(c sqldb.Condition) sqldb.Condition { return bun.SafeQuery("(?) IS TRUE", c) }

// filter is a term of a query.
type filter struct {
	holds condition
	leads bool // the database may use its index
}

// plan is a query as conditions.
type plan struct {
	Selection
	tx         bun.IDB
	limits     sqldb.SearchLimits
	filters    []filter
	isByID     bool     // the leading filter lists the matches in a window
	sources    []string // the stored ones, if a term has needed them
	hints      []string
	words      []word // for which [plan.skipBlocks] has yet to run
	cost       cost
	index      bun.Safe   // has the cells of a counted plan
	deadline   time.Time  // after which no further window begins; set with the first one
	hasSources bool       // a term stands for several stored sources, or for one of a peer
	isIndexing bool       // see [alertdb.IsIndexing]
	mayMiss    bool       // a term needs keys that some marks do not have yet
	received   query.Span // contains all matches
	// work has the IDs of all alerts that need work, if startsFromWork is set.
	work           []string
	startsFromWork bool
}

func (s Tables) plan(ctx context.Context, tx bun.IDB, of Selection) (p *plan, err error) {
	p = &plan{Selection: of, tx: tx, limits: s.db.SearchLimits, cost: counted, index: "alerts_counts"}
	// Compiling and starting workers cost more than they save in a window.
	if tx.Dialect().Name() == dialect.PG && (!of.endsEarly || !p.isOrdered() || len(of.Query.Of(query.Source)) > 0) {
		settings := "SELECT set_config('jit', 'off', true), set_config('max_parallel_workers_per_gather', '0', true)"
		if slices.ContainsFunc(of.Query, isNeeded) { // the statistics do not show that most new alerts are settled
			settings += ", set_config('enable_seqscan', 'off', true)"
		}
		if _, err := tx.ExecContext(ctx, settings); err != nil {
			return nil, err
		}
	}
	if len(of.Query.Of(query.Word, query.Value, query.IOC, query.Asset, query.Technique, query.State)) > 0 {
		if p.isIndexing, err = alertdb.IsIndexing(ctx, tx); err != nil {
			return nil, err
		}
	}
	if err := p.findWork(ctx); err != nil {
		return nil, err
	}
	var costs []cost
	for _, t := range of.Query {
		c, cost, err := p.term(ctx, t)
		if err != nil {
			return nil, err
		}
		if t.Not {
			holds := c
			c = func(w window) sqldb.Condition { return bun.SafeQuery("(?) IS NOT TRUE", holds(w)) }
			if cost == few {
				cost = scanned
			}
		}
		p.filters, costs, p.cost = append(p.filters, filter{holds: c}), append(costs, cost), max(p.cost, cost)
	}
	hasFewMatches := slices.Contains(costs, few) && !slices.ContainsFunc(of.Query, negatesMarks)
	if p.startsFromWork || hasFewMatches {
		p.cost = few
	}
	p.chooseIndexes(costs)
	return p, nil
}

// chooseIndexes sets the filters that lead. The terms have the given costs.
func (p *plan) chooseIndexes(costs []cost) {
	hasColumn := false // with two columns, SQLite would choose alerts_counts, which does not have the windows
	for i, t := range p.Query {
		switch {
		case costs[i] == few:
			p.filters[i].leads = true
		case p.cost == few || t.Not:
		case costs[i] == scanned:
			p.filters[i].leads = true
		case !hasColumn && t.Field != query.Source && t.Field != query.Wildcards:
			p.filters[i].leads, hasColumn = true, true
		}
	}
}

func negatesMarks(t query.Term) bool {
	return t.Not && (len(t.Questions)+len(t.Patterns) > 0 || t.Field == query.State && t.HasName(query.Watched))
}

// alerts starts a query of the matching alerts in a window.
func (p *plan) alerts(w window) *bun.SelectQuery {
	if p.startsFromWork {
		return p.filtered(workdb.Among(p.tx, p.work), w)
	}
	if p.cost == counted {
		return p.inCells().Where("? AND ?", sqldb.In("a.status", federation.AlertStatuses()),
			sqldb.In("a.severity", federation.Severities()))
	}
	q := p.tx.NewSelect().Model((*alertdb.Row)(nil))
	if p.isByID {
		q = w.limitPosition(q)
	} else {
		q = w.limit(q)
	}
	for _, f := range p.filters {
		if f.leads {
			q = q.Where("?", f.holds(w))
		} else {
			q = q.Where("?", unindexed(f.holds(w)))
		}
	}
	return q
}

// filtered adds the filters to a query whose own conditions choose the index.
func (p *plan) filtered(q *bun.SelectQuery, w window) *bun.SelectQuery {
	for _, f := range p.filters {
		q = q.Where("?", unindexed(f.holds(w)))
	}
	return q
}

// mostOfFew returns the number of matches up to which reading them all is cheaper than searching windows.
func (p *plan) mostOfFew() int {
	if p.endsEarly {
		return p.limits.Rows
	}
	return p.limits.Titles
}

// countTo counts the rows of a query without columns, up to a limit.
func (p *plan) countTo(ctx context.Context, q *bun.SelectQuery, limit int) (n int, err error) {
	err = p.tx.NewSelect().ColumnExpr("count(*)").TableExpr("(?) AS few", q.ColumnExpr("1").Limit(int64(limit))).
		Scan(ctx, &n)
	return n, err
}

func (p *plan) term(ctx context.Context, t query.Term) (condition, cost, error) {
	switch t.Field {
	case query.Severity:
		return fixed(sqldb.In("a.severity", t.Values)), counted, nil
	case query.TLP:
		return p.fewOrCounted(ctx, t, fixed(sqldb.In("a.tlp", t.Values)))
	case query.Status:
		return p.hasStatus(ctx, t)
	case query.Wildcards:
		return where("1 = 1"), counted, nil
	case query.Origin:
		return p.fewOrCounted(ctx, t, each(t.Values, p.hasOrigin))
	case query.Source:
		return p.hasSource(ctx, t)
	case query.Title, query.Rule:
		return p.hasTitleInWork(ctx, t)
	case query.Storm:
		return p.isInStorm(ctx, t.Values)
	case query.Received, query.Seen, query.Updated:
		return p.isWithin(t), scanned, nil
	case query.ID:
		c, err := p.hasID(ctx, t, t.Values)
		return c, few, err
	case query.Owner:
		return p.hasOwner(ctx, t.Values, t.Me)
	case query.State:
		return p.hasState(ctx, t.Values)
	case query.Value, query.IOC, query.Asset, query.Technique:
		return p.hasValue(ctx, t)
	case query.Result:
		return p.hasField(ctx, t)
	case query.Function:
		return p.wasHandledBy(ctx, t.Values)
	case query.Verdict:
		return p.hasResult(ctx, resultTable, "r.verdict", sqldb.In("r.verdict", t.Values))
	case query.Word:
	}
	c, err := p.hasWord(ctx, t)
	return c, scanned, err
}

// fewOrCounted returns the condition for a column that has an index of its own, with its cost.
func (p *plan) fewOrCounted(ctx context.Context, t query.Term, c condition) (condition, cost, error) {
	if t.Not || len(t.Values) > 1 || p.isOrdered() {
		return c, counted, nil
	}
	areFew, err := p.areFew(ctx, c)
	if !areFew {
		return c, counted, err
	}
	return c, few, err
}

// areFew reports whether few alerts meet a condition that has an index in the order of time.
func (p *plan) areFew(ctx context.Context, c condition) (bool, error) {
	matches := alertdb.NewestFirst(p.tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", c(window{})))
	n, err := p.countTo(ctx, matches, p.limits.Rows+1)
	return n <= p.limits.Rows, err
}

func each(values []string, holds func(string) condition) condition {
	all := make([]condition, len(values))
	for i, v := range values {
		all[i] = holds(v)
	}
	return anyOf(all)
}

func (p *plan) hasOrigin(value string) condition {
	site := strings.TrimPrefix(value, federation.OriginSitePrefix)
	switch {
	case value == federation.OriginLocal || site == string(p.Own):
		return where("a.origin_site IS NULL")
	case value == federation.OriginPeers:
		return where("a.origin_site IS NOT NULL")
	}
	return where("a.source = ?", federation.FederatedSource+site)
}

// hasSource selects the alerts of the given sensors at all sites. It finds the stored spellings first, so that the
// condition can use an index.
func (p *plan) hasSource(ctx context.Context, t query.Term) (condition, cost, error) {
	var all []sqldb.Condition
	for _, column := range sourceColumns {
		stored, err := distinct(ctx, p.tx, "alerts", column)
		if err != nil {
			return nil, 0, err
		}
		p.sources = append(p.sources, stored...)
		found := slices.DeleteFunc(slices.Clone(stored), func(s string) bool { return !t.HasName(s) })
		if t.Exact && column != sourceColumns[0] {
			if len(found) > 0 && !t.Not {
				p.hints = append(p.hints, "Other sites have alerts of this sensor too. To include them, use the query "+
					query.Is(query.Source, found[0]))
			}
			continue
		}
		if len(stored) == maxSources {
			found = append(found, t.Values...)
			all = append(all, p.like("a."+column, t.Patterns)...)
		}
		p.hasSources = p.hasSources || len(found) > 1 || len(found) > 0 && column != sourceColumns[0]
		if len(found) > 0 {
			all = append(all, sqldb.In("a."+column, found))
		}
	}
	c := sqldb.Or(all...)
	if t.Not || p.endsEarly && p.isOrdered() {
		return fixed(c), counted, nil
	}
	n, err := p.countTo(ctx, p.tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", c), p.limits.Rows+1)
	if n > p.limits.Rows {
		return fixed(c), counted, err
	}
	return fixed(c), few, err
}

func (p *plan) isWithin(t query.Term) condition {
	column := map[query.Field]bun.Safe{
		query.Received: "a.created_at", query.Seen: alertdb.LastRecord, query.Updated: "a.updated_at",
	}[t.Field]
	var all []condition
	for _, s := range t.Spans {
		switch from, until := sqldb.Stamp(s.From), sqldb.Stamp(s.Until); {
		case s.Until.IsZero():
			all = append(all, where("? >= ?", column, from))
		case s.From.IsZero():
			all = append(all, where("? < ?", column, until))
		default:
			all = append(all, where("? >= ? AND ? < ?", column, from, column, until))
		}
	}
	if s := t.Spans[0]; t.Field == query.Received && !t.Not && len(t.Spans) == 1 {
		p.received.From = sqldb.Latest(p.received.From, s.From)
		if !s.Until.IsZero() && (p.received.Until.IsZero() || s.Until.Before(p.received.Until)) {
			p.received.Until = s.Until
		}
	}
	return anyOf(all)
}

// hasID selects the alerts that have one of the IDs at this site or at their origin, or an ID that ends with it.
func (p *plan) hasID(ctx context.Context, t query.Term, ids []string) (condition, error) {
	var sites []federation.SiteID
	if err := p.tx.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").Scan(ctx, &sites); err != nil {
		return nil, err
	}
	var local, hashes []string
	for _, id := range ids {
		id = strings.ToLower(id)
		var whole []string
		if shortid.IsEnd(id) && !uuids.IsValid(id) && !t.IsLiteral { // each part reads only an index
			if err := p.tx.NewRaw(`SELECT id FROM alerts WHERE id LIKE ?0 UNION ALL
				SELECT origin_alert_id FROM alerts WHERE origin_site IS NOT NULL AND origin_alert_id LIKE ?0 LIMIT ?1`,
				"%"+id, federation.MaxPageLimit).Scan(ctx, &whole); err != nil {
				return nil, err
			}
		}
		local = append(append(local, id), whole...)
	}
	for _, id := range local {
		for _, site := range sites {
			hashes = append(hashes, federation.ReplayHash(site, id))
		}
	}
	return fixed(alertdb.IsAmong(local, hashes)), nil
}

func (p *plan) hasOwner(ctx context.Context, names []string, me string) (condition, cost, error) {
	var all []condition
	highest := few
	if me != "" {
		names = append([]string{people.AtSite(me, string(p.Own))}, names...)
	}
	for _, name := range names {
		if name == query.Nobody {
			owned := p.entriesOfAlert(bun.SafeQuery(workdb.NamesOwner))
			all, highest = append(all, where("NOT EXISTS (?)", owned)), scanned
			continue
		}
		encoded, err := federation.Marshal(name)
		if err != nil {
			return nil, 0, err
		}
		q, owner := p.tx.NewSelect(), `"owner":`+string(encoded)
		entry := bun.SafeQuery(workdb.IsAssignment+" AND ?", sqldb.ContainsText(q, "sl.body", owner))
		if name == me { // omit what another site has assigned to its own person, unless it has returned the alert
			entry = bun.SafeQuery(`?0 AND (sl.site = ?1 OR sl.body NOT LIKE '%"own_person":true%' OR
				lower(sl.person) <> lower(?2) AND EXISTS (SELECT 1 FROM
				site_log AS mine WHERE mine.about_id = sl.about_id AND mine.kind = sl.kind AND mine.site = ?1 AND ?3))`,
				entry, p.Own, name, sqldb.ContainsText(q, "mine.body", owner))
		}
		c, cost, err := p.hasEntry(ctx, entry)
		if err != nil {
			return nil, 0, err
		}
		all, highest = append(all, c), max(highest, cost)
	}
	return anyOf(all), highest, nil
}

// hasEntry selects the alerts about which the site log has an entry sl with the condition.
func (p *plan) hasEntry(ctx context.Context, entry sqldb.Condition) (condition, cost, error) {
	ofEachAlert := where("EXISTS (?)", p.entriesOfAlert(entry))
	if p.startsFromWork {
		return ofEachAlert, scanned, nil
	}
	var rows []logdb.Row
	err := p.tx.NewSelect().Model(&rows).Column("about_site", "about_id").Where("?", entry).
		Limit(int64(p.limits.Rows + 1)).Scan(ctx)
	if err != nil || len(rows) > p.limits.Rows {
		return ofEachAlert, scanned, err
	}
	return fixed(logdb.AreAbout(rows)), few, nil
}

// entriesOfAlert selects the entries about the alert a with a condition. With the index of its kind, SQLite would read
// all notes for each alert.
func (p *plan) entriesOfAlert(entry sqldb.Condition) *bun.SelectQuery {
	return p.tx.NewSelect().Model((*logdb.Row)(nil)).ColumnExpr("1").Where(workdb.IsAboutAlert).
		Where("?", unindexed(entry))
}

func (p *plan) hasState(ctx context.Context, states []string) (condition, cost, error) {
	var all []condition
	highest := few
	if slices.Contains(states, query.Retracted) {
		isRetracted := where("a.retracted_at IS NOT NULL")
		areFew, err := p.areFew(ctx, isRetracted)
		if err != nil {
			return nil, 0, err
		}
		if all = append(all, isRetracted); !areFew {
			highest = scanned
		}
	}
	for _, state := range states {
		if status, ok := strings.CutSuffix(state, query.AtPeer); ok {
			all, highest = append(all, where("? LIKE ?", workdb.PeerVerdict(p.Own), status+" %")), scanned
		} else if state == query.Taken {
			all, highest = append(all, fixed(workdb.IsTaken(p.Own))), scanned
		} else if state == query.Unattended {
			all, highest = append(all, fixed(workdb.IsUnattended(p.Own))), scanned
		}
	}
	if slices.Contains(states, query.Watched) {
		p.mayMiss = p.isIndexing // the site does not know yet which indicators match older alerts
		c, cost, err := p.hasValue(ctx, query.Term{Field: query.Value, Questions: p.Watched})
		if err != nil {
			return nil, 0, err
		}
		all, highest = append(all, c), max(highest, cost)
	}
	return anyOf(all), highest, nil
}
