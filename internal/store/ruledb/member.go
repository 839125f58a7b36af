package ruledb

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// member is an alert with all that decides about its row.
type member struct {
	ruleKey
	alertrule.Work
	id, originName      string
	at, lastSeen        sqldb.Timestamp
	owners              []string // sorted
	hasEnded, isWatched bool
	storms              []string // IDs, in the order of [stormdb.All]
}

func (m *member) cursor() federation.Cursor {
	return federation.Cursor{At: m.at.Time, ID: m.id, Severity: m.Severity}
}

// compare sorts positions as the queue does.
func compare(a, b federation.Cursor) int {
	if a.Severity != b.Severity {
		return b.Severity.Rank() - a.Severity.Rank()
	}
	return cmp.Or(b.At.Compare(a.At), strings.Compare(b.ID, a.ID))
}

func sortMembers(all []*member) {
	slices.SortFunc(all, func(a, b *member) int { return compare(a.cursor(), b.cursor()) })
}

func idsOf(all []*member) []string {
	ids := make([]string, len(all))
	for i, m := range all {
		ids[i] = m.id
	}
	return ids
}

// readMembers reads the alerts a of a query, without their indicators and storms.
func readMembers(ctx context.Context, own federation.SiteID, alerts *bun.SelectQuery) (all []*member, err error) {
	alerts = alerts.ColumnExpr("a.id, a.created_at, a.last_seen_at, a.severity, COALESCE(a.origin_name, ''), "+ruleColumns).
		ColumnExpr(workdb.HasEnded+" IS TRUE, ?, ?", workdb.IsTaken(own), workdb.PeerVerdict(own)).
		ColumnExpr("(SELECT '[' || string_agg(sl.body, ',') || ']' FROM site_log AS sl WHERE " + workdb.IsAboutAlert +
			" AND (" + workdb.NamesOwner + ") IS TRUE)")
	err = sqldb.ReadRows(alerts.Rows(ctx))(func(scan func(...any) error) error {
		var (
			m           member
			verdict     string
			assignments []byte
		)
		err := scan(&m.id, &m.at, &m.lastSeen, &m.Severity, &m.originName, &m.Rule, &m.Source, &m.Sensor, &m.hasEnded,
			&m.IsTaken, &verdict, &assignments)
		status, site, _ := strings.Cut(verdict, " ")
		m.Verdict, m.ClosedAt, m.owners = federation.AlertStatus(status), federation.SiteID(site), ownersIn(assignments)
		all = append(all, &m)
		return err
	})
	return all, err
}

// ownersIn returns the sorted names in a list of assignments. That of an unreadable one is empty.
func ownersIn(assignments []byte) (names []string) {
	var bodies []federation.OwnerBody
	if assignments != nil && json.Unmarshal(assignments, &bodies) != nil {
		return []string{""}
	}
	for _, b := range bodies {
		names = append(names, b.Owner)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// WorkOn says how far people have got with the alerts with the given IDs.
func (s Tables) WorkOn(ctx context.Context, own federation.SiteID, ids []string) (map[string]alertrule.Work, error) {
	members, err := readMembers(ctx, own, withIDs(s.db.Reader, ids))
	all := make(map[string]alertrule.Work, len(members))
	for _, m := range members {
		all[m.id] = m.Work
	}
	return all, sqldb.Failed("reading who works on alerts", err)
}

func withIDs(tx bun.IDB, ids []string) *bun.SelectQuery {
	return tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", sqldb.In("a.id", append(slices.Clip(ids), "-")))
}
