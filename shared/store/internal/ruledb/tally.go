package ruledb

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/internal/rules/rulename"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/alertdb"
	"github.com/auroramesh/auroramesh/shared/store/internal/querydb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
	"github.com/auroramesh/auroramesh/shared/store/internal/stormdb"
)

// These limit the memory of [Tables.TallyRows].
const (
	maxTallies = 50_000
	maxTitles  = 500    // of a row
	maxAssets  = 10_000 // of a row
)

type tallyKey struct {
	origin   federation.SiteID
	sensor   string
	severity federation.Severity
	label    federation.TLP
	shared   alertrule.Shared
	storm    string
}

type tally struct {
	alerts     int
	mostAssets int // of one alert, which lists only the first ones
	isLocal    bool
	titles     map[string]alertrule.TitleCount
	assets     map[string]bool
}

// TallyRows counts the selected alerts by rule or storm, except those that are backfilled, or that their origin has
// muted. isComplete is false if only the newest alerts are counted.
func (s Tables) TallyRows(ctx context.Context,
	of querydb.Selection) (all []alertrule.Tally, isComplete bool, err error) {
	isNews := bun.SafeQuery("NOT (?)", alertdb.IsBackfilled())
	return s.tally(ctx, of, isNews, maxTitles, func(l federation.TLP) federation.TLP {
		if l.Shareable() {
			return federation.TLPAmber
		}
		return l
	})
}

func (s Tables) tally(ctx context.Context, of querydb.Selection, also sqldb.Condition, titles int,
	labelOf func(federation.TLP) federation.TLP) (all []alertrule.Tally, isComplete bool, err error) {
	found := map[tallyKey]*tally{}
	err = s.db.Read(ctx, "counting alerts by rule", func(ctx context.Context, tx bun.Tx) error {
		storms, err := stormdb.All(ctx, tx)
		if err != nil {
			return err
		}
		isComplete, err = querydb.EachWindow(ctx, s.db, tx, of, func(alerts *bun.SelectQuery) (bool, error) {
			err := eachTallied(ctx, of.Own, storms, alerts.Where("?", also), func(k tallyKey, a tallied) {
				if k.label = labelOf(k.label); found[k] == nil {
					found[k] = &tally{titles: map[string]alertrule.TitleCount{}, assets: map[string]bool{}}
				}
				found[k].add(a, titles)
			})
			return len(found) < maxTallies, err
		})
		return err
	})
	for k, t := range found {
		all = append(all, alertrule.Tally{
			Origin: k.origin, Sensor: k.sensor, Severity: k.severity, TLP: k.label, Shared: k.shared, Alerts: t.alerts,
			IsLocal: t.isLocal, Titles: t.oldestFirst(),
			Spread: alertrule.Spread{Assets: max(len(t.assets), t.mostAssets), IsPartial: len(t.assets) >= maxAssets},
		})
	}
	return all, isComplete && len(found) < maxTallies, err
}

// tallied is one alert.
type tallied struct {
	alertrule.TitleCount
	assets      sqldb.List[string]
	assetsTotal int
	isLocal     bool
}

func eachTallied(ctx context.Context, own federation.SiteID, storms []stormdb.Row, alerts *bun.SelectQuery,
	use func(tallyKey, tallied)) error {
	alerts = alerts.ColumnExpr("COALESCE(a.origin_site, ?), COALESCE(NULLIF(a.origin_source, ''), a.source)", own).
		ColumnExpr("a.severity, a.tlp, ?, a.rule, a.title, a.id", stormdb.IDOfAlert(storms)).
		ColumnExpr("COALESCE(a.origin_alert_id, a.id), a.created_at, a.affected_assets, a.assets_total").
		ColumnExpr("a.origin_site IS NULL AND a.shared_severity = ''").
		Where("a.tracking NOT LIKE ?", `%"origin_muted":true%`)
	names := map[int64]string{}
	return sqldb.ReadRows(alerts.Rows(ctx))(func(scan func(...any) error) error {
		var (
			k    tallyKey
			a    tallied
			rule int64
			at   sqldb.Timestamp
		)
		if err := scan(&k.origin, &k.sensor, &k.severity, &k.label, &k.storm, &rule, &a.Title, &a.AlertID, &a.OriginID,
			&at, &a.assets, &a.assetsTotal, &a.isLocal); err != nil {
			return err
		}
		if rule == 0 || names[rule] == "" {
			names[rule] = rulename.Of(a.Title)
		}
		a.Since, k.shared = at.Time, alertrule.Shared{Field: query.Rule, Value: names[rule]}
		if i := slices.IndexFunc(storms, func(s stormdb.Row) bool { return s.ID == k.storm }); i >= 0 {
			k.shared = alertrule.Shared{Field: storms[i].Field, Value: storms[i].Value}
		}
		use(k, a)
		return nil
	})
}

// add counts an alert. It keeps at least the given number of the oldest titles.
func (t *tally) add(a tallied, titles int) {
	t.alerts, t.mostAssets, t.isLocal = t.alerts+1, max(t.mostAssets, a.assetsTotal), t.isLocal || a.isLocal
	for _, asset := range a.assets {
		if len(t.assets) < maxAssets {
			t.assets[strings.ToLower(asset)] = true
		}
	}
	c, isKnown := t.titles[a.Title]
	if a.Alerts = c.Alerts; !isKnown || a.OriginID < c.OriginID {
		c = a.TitleCount
	}
	c.Alerts++
	if t.titles[a.Title] = c; len(t.titles) > 2*titles {
		for _, c := range t.oldestFirst()[titles:] {
			delete(t.titles, c.Title)
		}
	}
}

func (t *tally) oldestFirst() []alertrule.TitleCount {
	return slices.SortedFunc(maps.Values(t.titles), func(a, b alertrule.TitleCount) int {
		return strings.Compare(a.OriginID, b.OriginID) // IDs grow with time
	})
}
