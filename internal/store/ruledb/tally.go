package ruledb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// These limit the memory of [Tables.TallyRules].
const (
	maxTallies = 50_000
	maxCounted = 500    // alerts of a rule that are listed one by one
	maxAssets  = 10_000 // of a rule
)

type tallyKey struct {
	origin   federation.SiteID
	sensor   string
	severity federation.Severity
	label    federation.TLP
	name     string
}

type tally struct {
	alerts     int
	mostAssets int // of one alert, which lists only the first ones
	isLocal    bool
	oldest     []alertrule.Counted
	others     alertrule.Counted // stands for the alerts that are not among the oldest
	assets     map[string]bool
}

// TallyRules counts the selected alerts by rule, except those that are backfilled, or that their origin has muted.
// isComplete is false if only the newest alerts are counted.
func (s Tables) TallyRules(ctx context.Context,
	of querydb.Selection) (all []alertrule.Tally, isComplete bool, err error) {
	found := map[tallyKey]*tally{}
	err = s.db.Read(ctx, "counting alerts by rule", func(ctx context.Context, tx bun.Tx) error {
		isComplete, err = querydb.EachWindow(ctx, s.db, tx, of, func(alerts *bun.SelectQuery) (bool, error) {
			err := eachTallied(ctx, of.Own, alerts, func(k tallyKey, a tallied) {
				if k.label.Shareable() {
					k.label = federation.TLPAmber
				}
				if found[k] == nil {
					found[k] = &tally{assets: map[string]bool{}}
				}
				found[k].add(a)
			})
			return len(found) < maxTallies, err
		})
		return err
	})
	for k, t := range found {
		if t.keepOldest(); t.others.Alerts > 0 {
			last := t.oldest[maxCounted-1]
			t.others.OriginID, t.others.RaisedAt, t.others.Title = last.OriginID+"+", last.RaisedAt, k.name
			t.oldest = append(t.oldest, t.others)
		}
		all = append(all, alertrule.Tally{
			Origin: k.origin, Sensor: k.sensor, Severity: k.severity, TLP: k.label, Alerts: t.alerts,
			Shared: alertrule.Shared{Field: query.Rule, Value: k.name}, IsLocal: t.isLocal, Counted: t.oldest,
			Spread: alertrule.Spread{Assets: max(len(t.assets), t.mostAssets), IsPartial: len(t.assets) >= maxAssets},
		})
	}
	return all, isComplete && len(found) < maxTallies, err
}

// tallied is one alert.
type tallied struct {
	alertrule.Counted
	assets      sqldb.List[string]
	assetsTotal int
	isLocal     bool
}

func eachTallied(ctx context.Context, own federation.SiteID, alerts *bun.SelectQuery,
	use func(tallyKey, tallied)) error {
	alerts = alerts.ColumnExpr("COALESCE(a.origin_site, ?), COALESCE(NULLIF(a.origin_source, ''), a.source)", own).
		ColumnExpr("a.severity, a.tlp, a.rule, a.title, COALESCE(a.origin_alert_id, a.id), a.created_at").
		ColumnExpr(stormdb.RaisedAt+", a.iocs, a.affected_assets, a.assets_total").
		ColumnExpr("a.origin_site IS NULL AND a.shared_severity = ''").
		Where("NOT (?) AND a.tracking NOT LIKE ?", alertdb.IsBackfilled(), `%"origin_muted":true%`)
	names := map[int64]string{}
	return sqldb.ReadRows(alerts.Rows(ctx))(func(scan func(...any) error) error {
		var (
			k              tallyKey
			a              tallied
			rule           int64
			stored, raised sqldb.Timestamp
			iocs           sqldb.List[federation.IOC]
		)
		if err := scan(&k.origin, &k.sensor, &k.severity, &k.label, &rule, &a.Title, &a.OriginID, &stored, &raised, &iocs,
			&a.assets, &a.assetsTotal, &a.isLocal); err != nil {
			return err
		}
		if rule == 0 || names[rule] == "" {
			names[rule] = rulename.Of(a.Title)
		}
		k.name, a.Alerts, a.Since, a.RaisedAt = names[rule], 1, stored.Time, raised.Time
		for _, ioc := range iocs {
			a.Values = append(a.Values, alertrule.Shared{Field: query.IOC, Value: ioc.Value})
		}
		for _, asset := range a.assets {
			a.Values = append(a.Values, alertrule.Shared{Field: query.Asset, Value: asset})
		}
		use(k, a)
		return nil
	})
}

func (t *tally) add(a tallied) {
	t.alerts, t.mostAssets, t.isLocal = t.alerts+1, max(t.mostAssets, a.assetsTotal), t.isLocal || a.isLocal
	for _, asset := range a.assets {
		if len(t.assets) < maxAssets {
			t.assets[strings.ToLower(asset)] = true
		}
	}
	if t.oldest = append(t.oldest, a.Counted); len(t.oldest) > 2*maxCounted {
		t.keepOldest()
	}
}

// keepOldest sorts the listed alerts, and moves those beyond the limit to the others.
func (t *tally) keepOldest() {
	slices.SortFunc(t.oldest, func(a, b alertrule.Counted) int {
		return strings.Compare(a.OriginID, b.OriginID) // IDs grow with time
	})
	kept := min(len(t.oldest), maxCounted)
	for _, c := range t.oldest[kept:] {
		if t.others.Alerts == 0 {
			t.others.Values = c.Values
		}
		t.others.Alerts, t.others.Values = t.others.Alerts+1, alertrule.InBoth(t.others.Values, c.Values)
		t.others.Since = t.oldest[kept].Since
	}
	t.oldest = t.oldest[:kept]
}
