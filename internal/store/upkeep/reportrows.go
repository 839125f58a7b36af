package upkeep

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// foldedFactor says how many times more alerts a list examines than a figure, so that it reaches behind a storm.
const foldedFactor = 4

// foldKey is equal for the alerts that can share a row of a report.
type foldKey struct {
	rule                  alertrule.Rule // without a title in a storm
	storm                 alertrule.Shared
	severity, tlp, status string
	entry                 string // the last assignment or close, because a row names one owner or reason
}

// fold is a row of a report before its alert is read.
type fold struct {
	id           string // of the newest alert
	rank, alerts int
	first, last  time.Time
	storm        alertrule.Shared
	rules        map[string]bool // of a storm
}

// folds has the rows of each key: one per alert, or one for all if they are more than [alertrule.MaxUnfolded].
type folds map[foldKey][]fold

func (f folds) add(k foldKey, id string, at time.Time) {
	next := fold{id: id, rank: federation.Severity(k.severity).Rank(), alerts: 1, first: at, last: at, storm: k.storm}
	if k.storm.Field != "" {
		next.rules, k.rule.Title = map[string]bool{k.rule.Title: true}, ""
	}
	rows := f[k]
	if len(rows) == alertrule.MaxUnfolded || len(rows) == 1 && rows[0].alerts > 1 {
		for _, r := range rows {
			next.alerts += r.alerts
			if len(r.rules) > len(next.rules) { // the smaller set is copied
				r.rules, next.rules = next.rules, r.rules
			}
			maps.Copy(next.rules, r.rules)
			if r.first.Before(next.first) {
				next.first = r.first
			}
			if r.last.After(next.last) {
				next.id, next.last = r.id, r.last
			}
		}
		rows = rows[:0]
	}
	f[k] = append(rows, next)
}

// read adds the selected alerts. Those whose last entries of the given kind differ get different rows.
func (f folds) read(ctx context.Context, alerts *bun.SelectQuery, kind federation.EntryKind,
	storms []stormdb.Row) error {
	alerts = alerts.ColumnExpr("id, created_at, COALESCE(origin_site, ''), COALESCE(origin_source, source), title").
		ColumnExpr(`severity, tlp, status, COALESCE((SELECT sl.site || sl.person || sl.body FROM site_log AS sl
			WHERE sl.about_id = COALESCE(a.origin_alert_id, a.id) AND sl.about_site = COALESCE(a.origin_site, '')
			AND (sl.kind = ?) IS TRUE ORDER BY sl.ord DESC, sl.site LIMIT 1), '')`, kind).
		ColumnExpr("?", stormdb.IDOfAlert(storms))
	return sqldb.ReadRows(alerts.Rows(ctx))(func(scan func(...any) error) error {
		var (
			k           foldKey
			id, stormID string
			at          sqldb.Timestamp
		)
		err := scan(&id, &at, &k.rule.Origin, &k.rule.Sensor, &k.rule.Title, &k.severity, &k.tlp, &k.status, &k.entry,
			&stormID)
		if i := slices.IndexFunc(storms, func(s stormdb.Row) bool { return s.ID == stormID }); i >= 0 {
			k.storm = alertrule.Shared{Field: storms[i].Field, Value: storms[i].Value}
		}
		if err == nil {
			k.entry, _, _ = strings.Cut(k.entry, `,"replaces":`) // these IDs of an assignment differ for each alert
			k.entry = assignment.WithoutSeen(k.entry)
			k.rule.Title = k.rule.Name()
			f.add(k, id, at.Time)
		}
		return err
	})
}

// rows returns up to limit rows, highest severity first, and then the largest and the newest.
func (f folds) rows(ctx context.Context, tx bun.Tx, r *federation.ShiftReport,
	limit int) ([]federation.ReportRow, error) {
	var all []fold
	for _, some := range f {
		all = append(all, some...)
	}
	slices.SortFunc(all, func(a, b fold) int {
		return cmp.Or(b.rank-a.rank, b.alerts-a.alerts, b.last.Compare(a.last), strings.Compare(b.id, a.id))
	})
	rows := []federation.ReportRow{}
	for _, one := range all[:min(len(all), limit)] {
		var stored alertdb.Row
		err := tx.NewSelect().Model(&stored).ExcludeColumn("raw_log", "description", "iocs").Where("id = ?", one.id).Scan(ctx)
		if err != nil {
			return nil, err
		}
		a := stored.Alert()
		if one.alerts > 1 {
			a.Title = rulename.Of(a.Title)
		}
		shown := federation.ReportAlertOf(r.SiteID, a)
		closedAt := cmp.Or(a.ClosedAt, &a.UpdatedAt) // version 0.1.0 has stored only the latter
		if slices.Contains(federation.ClosedStatuses(), a.Status) && closedAt.Before(r.To) {
			shown.ClosedAt = closedAt
			if shown.Reason, shown.Person, err = readReason(ctx, tx, r.SiteID, a); err != nil {
				return nil, err
			}
		}
		row := federation.ReportRow{Alert: shown, Alerts: one.alerts, FirstAt: one.first}
		if len(one.rules) > 1 {
			row.Rules, row.Term = len(one.rules), one.storm.Term()
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// readClosedRows lists and counts the alerts that were closed in the period.
func readClosedRows(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, limit int) (err error) {
	f, statuses := folds{}, map[string]int{}
	alerts := tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", closedIn(r.ReportPeriod)).
		OrderExpr("updated_at DESC, id DESC").Limit(int64(foldedFactor * limit))
	if err := f.read(ctx, alerts, federation.EntryStatus, nil); err != nil {
		return err
	}
	for k, rows := range f {
		for _, row := range rows {
			statuses[k.status] += row.alerts
		}
	}
	r.Closed = byNumber(statuses)
	r.ClosedRows, err = f.rows(ctx, tx, r, federation.MaxReportAlerts)
	return err
}

func readSettledRows(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, limit int) (err error) {
	f := folds{}
	received := ofPeriod(tx, r.ReportPeriod, foldedFactor*limit).ColumnExpr("? AS outcome", outcome(r)).Column("id",
		"created_at", "origin_site", "origin_alert_id", "origin_source", "source", "title", "severity", "tlp", "status")
	alerts := tx.NewSelect().TableExpr("(?) AS a", received).Where("outcome = ?", federation.WorkSettled)
	if err := f.read(ctx, alerts, federation.EntryOwner, nil); err != nil {
		return err
	}
	r.SettledRows, err = f.rows(ctx, tx, r, federation.MaxReportAlerts)
	return err
}
