package casedb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// CaseFilter selects a page of cases. Empty fields select all cases.
type CaseFilter struct {
	federation.Page
	Text      string // part of a text or value, or the end of the ID; * stands for any text
	IDEnd     string
	Closed    *bool             // nil: open and closed cases
	OfferedTo federation.SiteID // the site that has not answered the last offer
	Site      federation.SiteID // a participating site
	Owner     federation.SiteID
	Severity  federation.Severity
	Alert     string // an alert in the case, as in [federation.Entry.About]
	Person    string // the assignee, or the person of an open task
	Alias     string // another name of Person
}

// Cases returns a page of cases, and the number of all selected cases. Open cases come first, then those with the
// highest severity, then those with the latest entry. The cases have no summaries, values and removed alerts, and
// their alerts no copies.
func (s Tables) Cases(ctx context.Context, f CaseFilter) (federation.List[federation.Case], error) {
	f.Page = f.WithDefaults()
	page := federation.List[federation.Case]{Skip: f.Skip, Limit: f.Limit, Items: []federation.Case{}}
	err := s.db.Read(ctx, "listing cases", func(ctx context.Context, tx bun.Tx) error {
		if text := strings.TrimSpace(f.Text); text != "" {
			return find(ctx, tx, f, textSearch(text), func(c federation.Case, _ string) {
				if page.Total++; page.Total > f.Skip && len(page.Items) < f.Limit {
					page.Items = append(page.Items, c)
				}
			})
		}
		var rows []Row
		total, err := selectCases(tx.NewSelect().Model(&rows), f).Count(ctx)
		if err != nil {
			return err
		}
		page.Total = int(total)
		err = selectCases(tx.NewSelect().Model(&rows), f).OrderExpr(listOrder).
			Limit(int64(f.Limit)).Offset(int64(f.Skip)).Scan(ctx)
		for _, r := range rows {
			page.Items = append(page.Items, r.State.V)
		}
		return err
	})
	for i := range page.Items {
		page.Items[i].Values = nil
	}
	return page, err
}

const listOrder = "closed, severity DESC, updated_at DESC, id"

// selectCases adds the conditions of a filter, except for its text.
func selectCases(q *bun.SelectQuery, f CaseFilter) *bun.SelectQuery {
	if f.IDEnd != "" {
		q = q.Where("substr(id, ?) = ?", 37-len(f.IDEnd), strings.ToLower(f.IDEnd)) // an ID has 36 characters
	}
	if f.Closed != nil {
		q = q.Where("closed = ?", *f.Closed)
	}
	if f.OfferedTo != "" {
		q = q.Where("offered_to = ?", f.OfferedTo)
	}
	if f.Site != "" {
		q = q.Where("sites LIKE ?", `%"`+string(f.Site)+`"%`)
	}
	if f.Owner != "" {
		q = q.Where("owner = ?", f.Owner)
	}
	if f.Severity != "" {
		q = q.Where("severity = ?", f.Severity.Rank())
	}
	if f.Alert != "" {
		q = q.Where("id IN (SELECT case_id FROM case_alerts WHERE about = ?)", f.Alert)
	}
	if f.Person != "" {
		q = wherePerson(q, f.Person, cmp.Or(f.Alias, f.Person))
	}
	return q
}

// wherePerson selects the cases that are assigned to a person or have an open task for them, ignoring case.
func wherePerson(q *bun.SelectQuery, name, alias string) *bun.SelectQuery {
	names := bun.SafeQuery(`SELECT state ->> 'assignee' AS name UNION ALL
		SELECT task.value ->> 'person' FROM json_each(state, '$.tasks') AS task WHERE NOT task.value ->> 'done'`)
	if q.Dialect().Name() == dialect.PG {
		// jsonb rejects the character NUL, which a text of a peer could contain.
		names = bun.SafeQuery(`SELECT ?0 ->> 'assignee' AS name UNION ALL
			SELECT task ->> 'person' FROM jsonb_path_query(?0, '$.tasks[*]') AS task WHERE task ->> 'done' = 'false'`,
			bun.Safe(`replace(state, '\u0000', '\ufffd')::jsonb`))
	}
	return q.Where("EXISTS (SELECT 1 FROM (?) AS assigned WHERE length(name) = ? AND ? OR length(name) = ? AND ?)", names,
		utf8.RuneCountInString(name), sqldb.ContainsText(q, "name", name),
		utf8.RuneCountInString(alias), sqldb.ContainsText(q, "name", alias))
}

// Case returns a case with the copies of its alerts.
func (s Tables) Case(ctx context.Context, id string) (federation.Case, error) {
	entries, err := CaseEntries(ctx, s.db.Reader, id)
	if err != nil {
		return federation.Case{}, sqldb.Failed("reading the case "+id, err)
	}
	c, ok := federation.MergeCase(entries)
	if !ok {
		return federation.Case{}, noCase(id)
	}
	return c, nil
}

// VoidEntries returns the IDs of the entries about a case that do not count: see [federation.VoidEntries].
func (s Tables) VoidEntries(ctx context.Context, id string) (map[string]bool, error) {
	entries, err := CaseEntries(ctx, s.db.Reader, id)
	return federation.VoidEntries(entries), sqldb.Failed("reading the case "+id, err)
}

func noCase(id string) error {
	return fault.New(fault.NotFound, "there is no case %q at this site", id)
}

// CaseEntries returns up to limit entries about a case in the order of the timeline, and whether there are more. They
// follow the entry with the ID after, or begin with the first one if after is empty.
func (s Tables) CaseEntries(ctx context.Context, id, after string,
	limit int) (entries []federation.Entry, more bool, err error) {
	err = s.db.Read(ctx, "reading the timeline of the case "+id, func(ctx context.Context, tx bun.Tx) error {
		exists, err := tx.NewSelect().Model((*Row)(nil)).Where("id = ?", id).Exists(ctx)
		if err != nil {
			return err
		}
		if !exists {
			return noCase(id)
		}
		var rows []logdb.Row
		q := logdb.AboutCase(tx.NewSelect().Model(&rows), id).Order("ord", "site", "id").Limit(int64(limit) + 1)
		if after != "" {
			var last logdb.Row
			err := logdb.AboutCase(tx.NewSelect().Model(&last), id).Column("ord", "site", "id").Where("id = ?", after).Scan(ctx)
			if errors.Is(err, sql.ErrNoRows) {
				var wrong fault.Fields
				wrong.Add("after", after, "the ID of an entry about the case")
				return wrong.Err("the query is not valid")
			}
			if err != nil {
				return err
			}
			q = q.Where("(ord, site, id) > (?, ?, ?)", last.Order, last.Site, last.ID)
		}
		if err := q.Scan(ctx); err != nil {
			return err
		}
		more = len(rows) > limit
		for _, r := range rows[:min(len(rows), limit)] {
			entries = append(entries, r.Entry())
		}
		return nil
	})
	return entries, more, err
}

// SitesOf returns the participating sites of the cases with the given IDs. It skips cases that are not stored.
func SitesOf(ctx context.Context, tx bun.IDB, ids []string) (map[string][]federation.SiteID, error) {
	sites := map[string][]federation.SiteID{}
	if len(ids) == 0 {
		return sites, nil
	}
	var rows []Row
	err := tx.NewSelect().Model(&rows).Column("id", "sites").Where("id IN ?", bun.Tuple(ids)).Scan(ctx)
	for _, r := range rows {
		sites[r.ID] = r.Sites.V
	}
	return sites, err
}

// DeleteClosedCases deletes up to limit closed cases about which no entry has arrived since the given time, with all
// their entries. It starts with the cases that have been unchanged for longest.
func (s Tables) DeleteClosedCases(ctx context.Context, before time.Time, limit int) (n int, err error) {
	err = s.db.Write(ctx, "deleting closed cases", func(ctx context.Context, tx bun.Tx) error {
		if err := logdb.Lock(ctx, tx); err != nil { // so that nobody opens one of them again meanwhile
			return err
		}
		var ids []string
		if err := tx.NewSelect().Model((*Row)(nil)).Column("id").Where("closed").Where("changed_at < ?", sqldb.Stamp(before)).
			Order("changed_at", "id").Limit(int64(limit)).Scan(ctx, &ids); err != nil || len(ids) == 0 {
			return err
		}
		if err := logdb.DeleteAboutCases(ctx, tx, ids); err != nil {
			return err
		}
		if _, err := tx.NewDelete().Model((*CaseAlertRow)(nil)).Where("case_id IN ?", bun.Tuple(ids)).Exec(ctx); err != nil {
			return err
		}
		n = len(ids)
		_, err := tx.NewDelete().Model((*Row)(nil)).Where("id IN ?", bun.Tuple(ids)).Exec(ctx)
		return err
	})
	return n, err
}
