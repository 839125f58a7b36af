package listdb

import (
	"context"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// FindAlerts returns the newest alerts of one origin that contain a value as an IOC, a technique or an asset, and
// whether there are more than limit. Upper and lower case are equal. A technique also finds its subtechniques, and the
// name of a host also finds its full name. An empty origin stands for this site. If since is not zero, alerts without a
// record since then are ignored. The alerts have no description, raw log or lists.
func (s Tables) FindAlerts(ctx context.Context, origin federation.SiteID, term federation.SearchTerm, since time.Time,
	limit int) (alerts []federation.Alert, more bool, err error) {
	return s.findAlerts(ctx, origin, term, since, limit, func(marks *bun.SelectQuery) *bun.SelectQuery { return marks })
}

// FindForPeer searches the alerts of the site own for a peer with the given gate: see [federation.Gate.Answer]. The
// query skips what the peer must not learn of, so that it cannot even decide whether the result is complete.
func (s Tables) FindForPeer(ctx context.Context, own federation.SiteID, gate federation.Gate, reportNotShared bool,
	term federation.SearchTerm, since time.Time) (federation.Found, error) {
	peer := federation.PeerAudience(gate)
	if !peer.SeesType(term.Type) || gate.Hold != "" || len(gate.Severities()) == 0 {
		return federation.Found{
			Site: own, State: federation.SearchNotSearched, OnHold: gate.Hold != "", Newest: []federation.FoundAlert{},
		}, nil
	}
	seen := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr("1").Where("a.id = m.alert_id").
		Where("a.tlp IN ?", bun.Tuple(peer.Labels())).Where("a.retracted_at IS NULL")
	if !reportNotShared {
		seen = seen.Where("COALESCE(NULLIF(a.shared_severity, ''), a.severity) IN ?", bun.Tuple(gate.Severities()))
		if len(gate.Sources) > 0 {
			seen = seen.Where("a.source IN ?", bun.Tuple(gate.Sources))
		}
		if len(gate.ExceptSources) > 0 {
			seen = seen.Where("a.source NOT IN ?", bun.Tuple(gate.ExceptSources))
		}
	}
	alerts, more, err := s.findAlerts(ctx, "", term, since, federation.MaxFound,
		func(marks *bun.SelectQuery) *bun.SelectQuery {
			if hidden := peer.HiddenTypes(); len(hidden) > 0 {
				marks = marks.Where("m.kind NOT IN ?", bun.Tuple(hidden))
			}
			return marks.Where("(?) = 1", seen) // with a value instead of EXISTS, PostgreSQL never reads the whole table
		})
	return gate.Answer(own, alerts, more, reportNotShared), err
}

// findAlerts is [Tables.FindAlerts] among the search marks that restrict selects.
func (s Tables) findAlerts(ctx context.Context, origin federation.SiteID, term federation.SearchTerm, since time.Time,
	limit int, restrict func(*bun.SelectQuery) *bun.SelectQuery) (alerts []federation.Alert, more bool, err error) {
	head := alertdb.IndexedPart(term.Value)
	// An alert can contain the value twice: as an IOC and as an asset.
	marks := s.db.Reader.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("alert_id").Where("site = ?", origin).
		OrderExpr("created_at DESC").Limit(2 * (int64(limit) + 1))
	if term.Type == "" {
		marks = marks.Where("(head = ? OR head >= ? AND head < ?)", head, head+".", head+"/") // "/" follows "."
		marks = marks.Where("(head = ? OR kind IN (?, ?))", head, federation.Asset, federation.Technique)
	} else {
		marks = marks.Where("head = ?", head)
	}
	if utf8.RuneCountInString(head) < utf8.RuneCountInString(term.Value) { // the index has only the beginning
		marks = marks.Where("?", sqldb.EqualsText(marks, "value", term.Value))
	}
	var rows []alertdb.Row
	q := s.db.Reader.NewSelect().Model(&rows).
		Column("id", "title", "severity", "status", "tlp", "source", "created_at", "updated_at",
			"shared_severity", "retraction", "retracted_at", "origin_site", "origin_name", "origin_alert_id", "origin_status",
			"raised_at", "received_at", "origin_updated_at", "first_seen_at", "last_seen_at", "observed_at").
		Where("id IN (?)", restrict(marks)).OrderExpr("created_at DESC, id DESC").Limit(int64(limit) + 1)
	if !since.IsZero() {
		q = q.Where("COALESCE(last_seen_at, observed_at, created_at) >= ?", sqldb.Stamp(since))
	}
	if err := q.Scan(ctx); err != nil {
		return nil, false, sqldb.Failed("searching alerts", err)
	}
	more = len(rows) > limit
	for _, r := range rows[:min(len(rows), limit)] {
		alerts = append(alerts, r.Alert())
	}
	return alerts, more, nil
}

// OnlyInRestrictedAlerts returns those of the given values that alerts of this site contain, but only alerts whose
// label forbids sharing. To tell such a value to another site would reveal it. If no alert contains a URL, its host
// counts.
func (s Tables) OnlyInRestrictedAlerts(ctx context.Context,
	terms []federation.SearchTerm) ([]federation.SearchTerm, error) {
	var heads []string
	for _, t := range terms {
		heads = append(heads, alertdb.IndexedPart(t.Value))
		if host, ok := t.Host(); ok {
			heads = append(heads, alertdb.IndexedPart(host.Value))
		}
	}
	present := map[string]bool{}
	for some := range slices.Chunk(sqldb.Distinct(heads), 1000) {
		var found []string
		if err := s.db.Reader.NewSelect().Distinct().Model((*alertdb.MarkRow)(nil)).Column("head").Where("site = ''").
			Where("head IN ?", bun.Tuple(some)).Scan(ctx, &found); err != nil {
			return nil, sqldb.Failed("looking for restricted values", err)
		}
		for _, head := range found {
			present[head] = true
		}
	}
	var restricted []federation.SearchTerm
	for _, t := range terms {
		searched := t
		if host, ok := t.Host(); ok && !present[alertdb.IndexedPart(t.Value)] {
			searched = host
		}
		if searched.Type != "" && !present[alertdb.IndexedPart(searched.Value)] { // names also match longer names
			continue
		}
		alerts, _, err := s.FindAlerts(ctx, "", searched, time.Time{}, federation.MaxFound)
		if err != nil {
			return nil, err
		}
		if len(alerts) > 0 && !slices.ContainsFunc(alerts, func(a federation.Alert) bool {
			return a.TLP.OrDefault().Shareable()
		}) {
			restricted = append(restricted, t)
		}
	}
	return restricted, nil
}
