// Package relateddb finds the alerts and cases that have the values of an alert. It owns no table.
package relateddb

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of [Find].
const (
	relatedValues   = 10     // IOCs, and as many assets
	relatedPerValue = 100    // newest alerts that are counted, and as many of the most severe ones
	relatedSearched = 10_000 // newest marks of a value among which the most severe alerts are found
	relatedListed   = 5      // most severe alerts, and as many further ones with a verdict
	relatedCases    = 10
)

// Find returns the other alerts that match the IOCs and assets of an alert, and their cases. The error is
// NotFound if the alert does not exist.
func Find(ctx context.Context, db *sqldb.DB, own federation.SiteID, id string) (r federation.Related, err error) {
	err = db.Read(ctx, "looking for related alerts", func(ctx context.Context, tx bun.Tx) error {
		row := alertdb.Row{ID: id}
		err := tx.NewSelect().Model(&row).Column("iocs", "affected_assets", "assets_total").WherePK().Scan(ctx)
		if err != nil {
			return alertdb.NameIfMissing(err, id)
		}
		r = valuesOf(row)
		hits, matched, err := findRelated(ctx, tx, id, r.Values)
		if err != nil || len(matched) == 0 {
			return err
		}
		var rows []alertdb.Row
		if err := alertdb.NewestFirst(tx.NewSelect().Model(&rows)).
			Column("id", "title", "severity", "status", "created_at", "origin_site", "origin_alert_id").
			Column("observed_at", "last_seen_at", "origin_name", "origin_status", "retracted_at").
			Where("?", sqldb.In("id", slices.Collect(maps.Keys(matched)))).Scan(ctx); err != nil {
			return err
		}
		countVerdicts(r.Values, hits, rows)
		slices.SortStableFunc(rows, worstRelatedFirst)
		if r.Alerts, r.Unlisted, err = listRelated(ctx, tx, own, rows, matched); err != nil {
			return err
		}
		r.Cases, err = casesOf(ctx, tx, own, rows)
		return err
	})
	return r, err
}

// valuesOf returns a result with the values of an alert that are looked up.
func valuesOf(a alertdb.Row) federation.Related {
	r := federation.Related{
		Values: []federation.RelatedValue{}, Alerts: []federation.RelatedAlert{}, Cases: []federation.RelatedCase{},
	}
	for _, i := range a.IOCs[:min(len(a.IOCs), relatedValues)] {
		if host, ok := federation.SearchTerm(i).Host(); ok && host.Type != "" { // it finds the URL too
			i = federation.IOC(host)
		}
		if v := (federation.RelatedValue{Kind: string(i.Type), Value: i.Value}); !slices.Contains(r.Values, v) {
			r.Values = append(r.Values, v)
		}
	}
	for _, asset := range a.AffectedAssets[:min(len(a.AffectedAssets), relatedValues)] {
		r.Values = append(r.Values, federation.RelatedValue{Kind: federation.Asset, Value: asset})
	}
	r.Skipped = max(len(a.IOCs)-relatedValues, 0) + max(max(a.AssetsTotal, len(a.AffectedAssets))-relatedValues, 0)
	return r
}

// findRelated returns the newest other alerts of each value. The map has a matching value of each of these alerts, and
// of the most severe older ones.
func findRelated(ctx context.Context, tx bun.IDB, id string,
	values []federation.RelatedValue) (hits [][]alertdb.Hit, matched map[string]string, err error) {
	f := alertdb.HitFilter{Marks: []sqldb.Condition{bun.SafeQuery("m.alert_id <> ?", id)}}
	if f.IsIndexing, err = alertdb.IsIndexing(ctx, tx); err != nil {
		return nil, nil, err
	}
	matched = map[string]string{}
	for i, v := range values {
		q := match.Indicator(v.Kind, v.Value)
		found, err := alertdb.FindHits(ctx, tx, q, f, relatedPerValue+1)
		if err != nil {
			return nil, nil, err
		}
		values[i].More = len(found) > relatedPerValue || f.IsIndexing && q.NeedsKeys()
		var severe []alertdb.Hit
		if len(found) > relatedPerValue {
			found = found[:relatedPerValue]
			if severe, err = mostSevereHits(ctx, tx, id, alertdb.Matching(tx, q, f.IsIndexing)); err != nil {
				return nil, nil, err
			}
		}
		for _, h := range slices.Concat(found, severe) {
			if _, ok := matched[h.AlertID]; !ok {
				matched[h.AlertID] = h.Value
			}
		}
		hits = append(hits, found)
	}
	return hits, matched, nil
}

// mostSevereHits returns the most severe other alerts for each condition of [alertdb.Matching].
func mostSevereHits(ctx context.Context, tx bun.IDB, id string, matching []sqldb.Condition) ([]alertdb.Hit, error) {
	var all []alertdb.Hit
	rank := tx.NewSelect().TableExpr("alerts AS a").Where("a.id = m.alert_id").
		ColumnExpr("CASE a.severity WHEN ? THEN 0 WHEN ? THEN 1 WHEN ? THEN 2 WHEN ? THEN 3 ELSE 4 END",
			federation.Critical, federation.High, federation.Medium, federation.Low)
	for i, c := range matching {
		marks := tx.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("alert_id", "created_at", "value").
			Where("?", c).Where("m.alert_id <> ?", id)
		if i > 0 { // otherwise the database could read all marks in the order of time
			marks = tx.NewSelect().TableExpr("(?) AS m", marks.Limit(sqldb.Unlimited))
		}
		var hits []alertdb.Hit
		if err := tx.NewSelect().TableExpr("(?) AS m", marks.OrderExpr("m.created_at DESC").Limit(relatedSearched)).
			ColumnExpr("m.alert_id, MIN(m.value) AS value").GroupExpr("m.alert_id").
			OrderExpr("(?), MAX(m.created_at) DESC", rank).Limit(relatedPerValue).Scan(ctx, &hits); err != nil {
			return nil, err
		}
		all = append(all, hits...)
	}
	return all, nil
}

// worstRelatedFirst orders alerts by severity. Within one, open alerts come first, then those that only their origin
// has closed, then closed ones.
func worstRelatedFirst(a, b alertdb.Row) int {
	place := func(r alertdb.Row) int {
		i := slices.Index(federation.ClosedStatuses(), r.Status)
		if i < 0 && !isClosedAtOrigin(r) {
			return -2
		}
		return i
	}
	return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), place(a)-place(b))
}

// isClosedAtOrigin reports whether an alert has the state [federation.WorkClosedAtOrigin].
func isClosedAtOrigin(r alertdb.Row) bool {
	closed := federation.ClosedStatuses()
	return r.OriginSite != nil && !slices.Contains(closed, r.Status) &&
		(!r.RetractedAt.IsZero() || r.OriginStatus != nil && slices.Contains(closed, *r.OriginStatus))
}

func countVerdicts(values []federation.RelatedValue, hits [][]alertdb.Hit, rows []alertdb.Row) {
	status := map[string]federation.AlertStatus{}
	for _, r := range rows {
		status[r.ID] = r.Status
	}
	for i, found := range hits {
		counts := map[federation.AlertStatus]int{}
		for _, h := range found {
			counts[status[h.AlertID]]++
		}
		v := &values[i]
		v.Alerts, v.Resolved, v.FalsePositive = len(found), counts[federation.Resolved], counts[federation.FalsePositive]
	}
}

// AboutOf returns what the entries about an alert have in [federation.Entry.About].
func AboutOf(own federation.SiteID, r alertdb.Row) string {
	if r.OriginSite != nil {
		return federation.AboutAlert(*r.OriginSite, *r.OriginAlertID)
	}
	return federation.AboutAlert(own, r.ID)
}

// listRelated returns the first alerts and further closed ones, with the reasons for closing them. It counts the rest.
func listRelated(ctx context.Context, tx bun.IDB, own federation.SiteID, rows []alertdb.Row,
	matched map[string]string) (all []federation.RelatedAlert, unlisted map[federation.Severity]int, err error) {
	unlisted = map[federation.Severity]int{}
	for i, r := range rows {
		isClosed := slices.Contains(federation.ClosedStatuses(), r.Status)
		if i >= relatedListed && !isClosed || len(all) == 2*relatedListed {
			unlisted[r.Severity]++
			continue
		}
		a := federation.RelatedAlert{
			ID: r.ID, Title: r.Title, Severity: r.Severity, Status: r.Status, CreatedAt: r.CreatedAt.Time,
			Matched: matched[r.ID], LastSeenAt: cmp.Or(r.LastSeenAt, r.ObservedAt, r.CreatedAt).Time,
		}
		a.SiteID, a.ClosedAtOrigin = own, isClosedAtOrigin(r)
		if r.OriginSite != nil {
			a.SiteID, a.SiteName = *r.OriginSite, *cmp.Or(r.OriginName, new(""))
		}
		var entries []federation.Entry
		if isClosed {
			if entries, err = logdb.EntriesAbout(ctx, tx, AboutOf(own, r)); err != nil {
				return nil, nil, err
			}
		}
		for _, e := range entries {
			var body federation.StatusBody
			if e.Kind == federation.EntryStatus && e.Site == own && json.Unmarshal(e.Body, &body) == nil &&
				body.To == r.Status {
				a.Person, a.Reason = e.Person, body.Reason
			}
		}
		all = append(all, a)
	}
	return all, unlisted, nil
}

// casesOf returns the cases that contain one of the alerts, open ones first.
func casesOf(ctx context.Context, tx bun.IDB, own federation.SiteID, alerts []alertdb.Row) ([]federation.RelatedCase,
	error) {
	about := make([]string, len(alerts))
	for i, r := range alerts {
		about[i] = AboutOf(own, r)
	}
	ids := tx.NewSelect().Model((*casedb.CaseAlertRow)(nil)).Column("case_id").Where("?", sqldb.In("about", about))
	var rows []casedb.Row
	err := tx.NewSelect().Model(&rows).Where("id IN (?)", ids).OrderExpr("closed, updated_at DESC, id").
		Limit(relatedCases).Scan(ctx)
	all := make([]federation.RelatedCase, len(rows))
	for i, r := range rows {
		all[i] = federation.RelatedCase{ID: r.ID, Title: r.State.V.Title, Closed: r.State.V.Closed}
	}
	return all, err
}
