package listdb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Matches are the newest alerts that match a question. They have no description, raw log or lists.
type Matches struct {
	Alerts []federation.Alert
	More   bool // whether further alerts match
	values map[string]string
	// isIndexing is set if older alerts may be missing; see [alertdb.IsIndexing].
	isIndexing bool
	isExact    bool
}

// Found returns the matches as the result of a site.
func (m Matches) Found(site federation.SiteID) federation.Found {
	return m.describe(federation.NewFound(site, m.Alerts, m.More))
}

// describe adds to a result how the site has compared, and the matching value of each listed alert.
func (m Matches) describe(f federation.Found) federation.Found {
	f.Match, f.Indexing = federation.MatchWide, m.isIndexing
	if m.isExact {
		f.Match = federation.MatchExact
	}
	if m.isIndexing {
		f.State = federation.SearchPartial
	}
	for i, a := range f.Newest {
		if f.Newest[i].Matched = m.values[a.ID]; a.LocalID != "" {
			f.Newest[i].Matched = m.values[a.LocalID]
		}
	}
	return f
}

// FindMatches returns up to [federation.MaxFound] alerts of one origin that have a matching IOC, technique or asset. An
// empty origin stands for this site. If since is not zero, alerts without a record since then are ignored.
func (s Tables) FindMatches(ctx context.Context, origin federation.SiteID, q match.Question,
	since time.Time) (Matches, error) {
	return s.find(ctx, q, s.hitFilter(origin, since), federation.MaxFound)
}

// FindAlerts is [Tables.FindMatches] with a limit. It returns the alerts, and whether there are more.
func (s Tables) FindAlerts(ctx context.Context, origin federation.SiteID, term federation.SearchTerm, since time.Time,
	limit int) (alerts []federation.Alert, more bool, err error) {
	m, err := s.find(ctx, match.Search(term, false), s.hitFilter(origin, since), limit)
	return m.Alerts, m.More, err
}

// FindForPeer searches the alerts of the site own for a peer with the given gate: see [federation.Gate.Answer]. The
// query skips what the peer must not learn of, so that it cannot even decide whether the result is complete.
func (s Tables) FindForPeer(ctx context.Context, own federation.SiteID, gate federation.Gate, reportNotShared bool,
	q match.Question, since time.Time) (federation.Found, error) {
	peer := federation.PeerAudience(gate)
	if !peer.SeesType(q.Type) || gate.Hold != "" || len(gate.Severities()) == 0 {
		return federation.Found{
			Site: own, State: federation.SearchNotSearched, OnHold: gate.Hold != "", Newest: []federation.FoundAlert{},
		}, nil
	}
	reportNotShared = reportNotShared && !q.IsWide()
	f := s.hitFilter("", since)
	seen := s.alertOfMark(since).Where("a.tlp IN ?", bun.Tuple(peer.Labels())).Where("a.retracted_at IS NULL")
	admitted := bun.Tuple(gate.Severities())
	if reportNotShared { // a muted alert counts only if it is not severe enough either
		seen = seen.Where("(COALESCE(a.shared_severity, '') <> ? OR a.severity NOT IN ?)", federation.MutedSeverity, admitted)
	} else {
		seen = seen.Where("COALESCE(NULLIF(a.shared_severity, ''), a.severity) IN ?", admitted)
	}
	if len(gate.Sources) > 0 {
		seen = seen.Where("a.source IN ?", bun.Tuple(gate.Sources))
	}
	if len(gate.ExceptSources) > 0 {
		seen = seen.Where("a.source NOT IN ?", bun.Tuple(gate.ExceptSources))
	}
	if f.Alert = seen; len(peer.HiddenTypes()) > 0 {
		f.Marks = append(f.Marks, bun.SafeQuery("m.kind NOT IN ?", bun.Tuple(peer.HiddenTypes())))
	}
	m, err := s.find(ctx, q, f, federation.MaxFound)
	return m.describe(gate.Answer(own, m.Alerts, m.More, reportNotShared)), err
}

func (s Tables) hitFilter(origin federation.SiteID, since time.Time) alertdb.HitFilter {
	f := alertdb.HitFilter{Marks: []sqldb.Condition{bun.SafeQuery("m.site = ?", origin)}}
	if !since.IsZero() {
		f.Alert = s.alertOfMark(since)
	}
	return f
}

// alertOfMark selects 1 if the alert of the search mark m has a record since the given time, or the time is zero.
func (s Tables) alertOfMark(since time.Time) *bun.SelectQuery {
	q := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).ColumnExpr("1").Where("a.id = m.alert_id")
	if !since.IsZero() {
		q = q.Where(alertdb.LastRecord+" >= ?", sqldb.Stamp(since))
	}
	return q
}

func (s Tables) find(ctx context.Context, q match.Question, f alertdb.HitFilter, limit int) (m Matches, err error) {
	const doing = "searching alerts"
	if !q.Exact {
		if f.IsIndexing, err = alertdb.IsIndexing(ctx, s.db.Reader); err != nil {
			return m, sqldb.Failed(doing, err)
		}
	}
	m = Matches{values: map[string]string{}, isIndexing: f.IsIndexing && q.NeedsKeys(), isExact: q.Exact}
	hits, err := alertdb.FindHits(ctx, s.db.Reader, q, f, limit+1)
	if err != nil || len(hits) == 0 {
		return m, sqldb.Failed(doing, err)
	}
	m.More = len(hits) > limit
	var ids []string
	for _, h := range hits[:min(len(hits), limit)] {
		ids, m.values[h.AlertID] = append(ids, h.AlertID), h.Value
	}
	var rows []alertdb.Row
	err = alertdb.NewestFirst(s.db.Reader.NewSelect().Model(&rows).Where("?", sqldb.In("id", ids))).
		Column("id", "title", "severity", "status", "tlp", "source", "created_at", "updated_at",
			"shared_severity", "retraction", "retracted_at", "origin_site", "origin_name", "origin_alert_id", "origin_status",
			"raised_at", "received_at", "origin_updated_at", "first_seen_at", "last_seen_at", "observed_at",
			"muted_by", "tracking").Scan(ctx)
	for _, r := range rows {
		m.Alerts = append(m.Alerts, r.Alert())
	}
	return m, sqldb.Failed(doing, err)
}

// OnlyInRestrictedAlerts returns those of the given values that match alerts of this site, but only alerts whose label
// forbids sharing. To tell such a value to another site would reveal it. If no alert matches a URL, its host counts.
func (s Tables) OnlyInRestrictedAlerts(ctx context.Context,
	terms []federation.SearchTerm) (restricted []federation.SearchTerm, err error) {
	exists, err := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Where("?", alertdb.HasStrictLabel).Exists(ctx)
	if err != nil || !exists { // an import asks for very many values
		return nil, sqldb.Failed("looking for restricted alerts", err)
	}
	questions := make([]match.Question, 0, 2*len(terms)) // of each term, the value and its host or the value again
	for _, t := range terms {
		host, ok := t.Host()
		if !ok {
			host = t
		}
		questions = append(questions, match.Search(t, false), match.Search(host, false))
	}
	occurs, err := alertdb.Occurrences(ctx, s.db.Reader, questions)
	if err != nil {
		return nil, sqldb.Failed("looking for restricted values", err)
	}
	for i, t := range terms {
		n := 2 * i
		if !occurs[n].Here {
			n++
		}
		if !occurs[n].Here {
			continue
		}
		m, err := s.FindMatches(ctx, "", questions[n], time.Time{})
		if err != nil {
			return nil, err
		}
		if len(m.Alerts) > 0 && !slices.ContainsFunc(m.Alerts, func(a federation.Alert) bool {
			return a.TLP.OrDefault().Shareable()
		}) {
			restricted = append(restricted, t)
		}
	}
	return restricted, nil
}
