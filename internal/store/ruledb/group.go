package ruledb

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxGrouped is the number of alerts from which older ones are omitted from the groups, so that memory is limited.
const maxGrouped = 200_000

// groupKey is a value in lower case, or else the key of a rule, or else the title of an alert that has no such key.
type groupKey struct {
	value, title string
	rule         int64
}

// grouper collects the alerts of each rule, IOC or asset.
type grouper struct {
	tx        bun.IDB
	own       federation.SiteID
	by        query.Field
	members   map[groupKey][]*member
	spellings map[string]string // of the values
	alerts    int
	oldest    time.Time
}

// GroupRows returns a page with a row for each rule, IOC or asset of the matches, across all origins. The rows are
// sorted by their highest severity, and then by size. Alerts without such a value are grouped by their rule.
func (s Tables) GroupRows(ctx context.Context, of querydb.Selection, by query.Field, position federation.Cursor,
	limit int) (page alertrule.Groups, err error) {
	err = s.db.Read(ctx, "grouping the queue", func(ctx context.Context, tx bun.Tx) error {
		g := grouper{tx: tx, own: of.Own, by: by, members: map[groupKey][]*member{}, spellings: map[string]string{}}
		isComplete, err := querydb.EachWindow(ctx, s.db, tx, of, func(alerts *bun.SelectQuery) (bool, error) {
			err := g.add(ctx, alerts)
			return g.alerts < maxGrouped, err
		})
		if err != nil {
			return err
		}
		terms := of.Query.String()
		page.Total, page.More = g.alerts, !isComplete || g.alerts >= maxGrouped
		if page.More && g.alerts > 0 { // an action must not reach the alerts that were not counted
			page.SearchedTo = &g.oldest
			terms += " " + string(query.Received) + ":>=" + g.oldest.UTC().Format(time.RFC3339Nano)
		}
		var rows []row
		rows, page.Next = firstPage(after(position, g.rows(terms)), limit)
		_, err = describe(ctx, tx, rows)
		for _, r := range rows {
			page.Rows = append(page.Rows, *r.fold)
		}
		return err
	})
	return page, err
}

func (g *grouper) add(ctx context.Context, alerts *bun.SelectQuery) error {
	members, err := readMembers(ctx, g.own, alerts)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(members, spreadPerRow) {
		keys, err := g.keysOf(ctx, some)
		if err != nil {
			return err
		}
		for _, m := range some {
			if g.alerts++; g.oldest.IsZero() || m.at.Before(g.oldest) {
				g.oldest = m.at.Time
			}
			for _, k := range keys[m.id] {
				g.members[k] = append(g.members[k], m)
			}
		}
	}
	return nil
}

// keysOf returns the groups of each alert, by its ID.
func (g *grouper) keysOf(ctx context.Context, members []*member) (map[string][]groupKey, error) {
	var marks []alertdb.MarkRow
	if g.by != query.Rule {
		if err := alertdb.WithMarks(g.tx, withIDs(g.tx, idsOf(members)).Column("id", "created_at")).
			ColumnExpr("m.alert_id, m.value").Where("?", alertdb.IsOfField(g.by)).Scan(ctx, &marks); err != nil {
			return nil, err
		}
	}
	keys := map[string][]groupKey{}
	for _, m := range marks {
		if k := (groupKey{value: strings.ToLower(m.Value)}); !slices.Contains(keys[m.AlertID], k) {
			keys[m.AlertID], g.spellings[k.value] = append(keys[m.AlertID], k), m.Value
		}
	}
	var unnamed []string
	for _, m := range members {
		if len(keys[m.id]) == 0 && m.Rule == 0 {
			unnamed = append(unnamed, m.id)
		} else if len(keys[m.id]) == 0 {
			keys[m.id] = []groupKey{{rule: m.Rule}}
		}
	}
	var rows []alertdb.Row
	err := withIDs(g.tx, unnamed).Column("id", "title").Scan(ctx, &rows)
	for _, r := range rows {
		if keys[r.ID] = []groupKey{{title: r.Title}}; rulename.Of(r.Title) == r.Title {
			keys[r.ID] = []groupKey{{rule: rulename.Key(r.Title)}}
		}
	}
	return keys, err
}

func (g *grouper) rows(terms string) (rows []row) {
	for k, members := range g.members {
		sortMembers(members)
		r := newFold(members)
		r.terms, r.position = terms, federation.Cursor{
			Severity: members[0].Severity, ID: "-" + shortHash(fmt.Sprint(k)),
			At: time.Unix(int64(len(members)), 0), // so that larger rows come first
		}
		if k.title != "" {
			r.fold.Query = query.Equals(query.Title, k.title)
		}
		if k.value != "" {
			r.fold.Shared = alertrule.Shared{Field: g.by, Value: g.spellings[k.value]}
		} else if g.by != query.Rule {
			r.terms = "-" + string(g.by) + ":* " + terms
		}
		rows = append(rows, r)
	}
	return rows
}
