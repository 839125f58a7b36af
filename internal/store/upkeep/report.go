package upkeep

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/stormdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of a report. They bound its time at a site with millions of alerts.
const (
	reportedClosed  = 10_000
	reportedChanges = 20_000
	// countedFactor says how many times more alerts a figure considers than the total of a list.
	countedFactor = 5
)

// ShiftReport returns the report about a period. The lists of alerts have no owners.
func (s Tables) ShiftReport(ctx context.Context, own federation.SiteID,
	p federation.ReportPeriod) (r federation.ShiftReport, err error) {
	r = federation.ShiftReport{ReportPeriod: p, SiteID: own}
	limit := countedFactor * s.db.SearchLimits.Counted // newest alerts that each figure considers
	err = s.db.Read(ctx, "reading a report", func(ctx context.Context, tx bun.Tx) error {
		for _, part := range []func(context.Context, bun.Tx, *federation.ShiftReport, int) error{
			countReceived, readOwnerTimes, readClosed, readOpen, readClosedRows, readSettledRows, readCases,
			readLinkFailures, readIncidents, readMuteRules,
		} {
			if err := part(ctx, tx, &r, limit); err != nil {
				return err
			}
		}
		return nil
	})
	return r, err
}

// ofPeriod selects the newest alerts that the site stored in the period.
func ofPeriod(tx bun.Tx, p federation.ReportPeriod, limit int) *bun.SelectQuery {
	return alertdb.NewestFirst(alertdb.InRange(tx.NewSelect().Model((*alertdb.Row)(nil)),
		federation.AlertQuery{Since: p.From, Until: p.To})).Limit(int64(limit))
}

// closedIn selects the alerts that were closed in a period. An alert can change after its close, but not before. This
// finds it by the index of closed alerts.
func closedIn(p federation.ReportPeriod) sqldb.Condition {
	return bun.SafeQuery("? AND COALESCE(closed_at, updated_at) < ?", closedSince(p.From), sqldb.Stamp(p.To))
}

func closedSince(at time.Time) sqldb.Condition {
	return bun.SafeQuery("("+alertdb.WhereClosed+") AND ? AND updated_at >= ? AND COALESCE(closed_at, updated_at) >= ?",
		bun.SafeQuery("(?) IS TRUE", sqldb.In("status", federation.ClosedStatuses())), sqldb.Stamp(at), sqldb.Stamp(at))
}

// openAtEnd selects the alerts that needed work at the end of the period: those that are open, and those that were
// closed later. Each condition has its own index.
func openAtEnd(r *federation.ShiftReport) []sqldb.Condition {
	return []sqldb.Condition{
		bun.SafeQuery("(?) IS TRUE", workdb.NeededWork(r.SiteID, r.To)),
		bun.SafeQuery("? AND retracted_at IS NULL AND muted_by = ''", closedSince(r.To)),
	}
}

// mayBeOpenAtEnd returns a function that starts a query for [openAtEnd]. If possible, it reads only the alerts that
// need work or have changed after the period.
func mayBeOpenAtEnd(ctx context.Context, tx bun.Tx, r *federation.ShiftReport,
	limit int) (func() *bun.SelectQuery, error) {
	all := func() *bun.SelectQuery { return tx.NewSelect().Model((*alertdb.Row)(nil)) }
	ids, areFew, err := workdb.IDs(ctx, tx, r.SiteID, limit)
	if err != nil || !areFew {
		return all, err
	}
	var changed []string
	err = all().Column("id").Where("updated_at >= ?", sqldb.Stamp(r.To)).Order("updated_at").Limit(int64(limit+1)).
		Scan(ctx, &changed)
	if ids = append(ids, changed...); err != nil || len(ids) > limit {
		return all, err
	}
	return func() *bun.SelectQuery { return workdb.Among(tx, ids) }, nil
}

// outcome returns the expression for the [federation.WorkState] of a received alert at the end of the period.
func outcome(r *federation.ShiftReport) sqldb.Condition {
	return bun.SafeQuery("CASE WHEN ? THEN ? WHEN muted_by <> '' THEN ? WHEN ? THEN ? ELSE ? END",
		closedIn(r.ReportPeriod), federation.WorkClosed, federation.WorkMuted, sqldb.Or(openAtEnd(r)...),
		federation.WorkNeeded, federation.WorkSettled)
}

func countReceived(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, limit int) error {
	var rows []struct {
		Severity federation.Severity  `bun:"severity"`
		Sensor   string               `bun:"sensor"`
		Site     string               `bun:"site"`
		Muted    bool                 `bun:"muted"`
		Outcome  federation.WorkState `bun:"outcome"`
		Alerts   int                  `bun:"alerts"`
	}
	err := tx.NewSelect().TableExpr("(?) AS c", ofPeriod(tx, r.ReportPeriod, limit).
		Column("severity", "source", "origin_source", "origin_site", "muted_by").ColumnExpr("? AS outcome", outcome(r))).
		ColumnExpr("severity, COALESCE(origin_source, source) AS sensor, COALESCE(origin_site, ?) AS site, muted_by <> '' AS muted, outcome, count(*) AS alerts", r.SiteID).
		GroupExpr("1, 2, 3, 4, 5").Scan(ctx, &rows)
	if err != nil {
		return err
	}
	severities, muted, sources, sites := map[string]int{}, map[string]int{}, map[string]int{}, map[string]int{}
	for _, row := range rows {
		r.Received += row.Alerts
		severities[string(row.Severity)] += row.Alerts
		if row.Muted {
			muted[string(row.Severity)] += row.Alerts
		}
		sources[row.Sensor] += row.Alerts
		sites[row.Site] += row.Alerts
	}
	for _, severity := range federation.Severities() {
		n := map[federation.WorkState]int{}
		for _, row := range rows {
			if row.Severity == severity {
				n[row.Outcome] += row.Alerts
			}
		}
		r.Outcomes = append(r.Outcomes, federation.ReportOutcome{
			Severity: severity, Open: n[federation.WorkNeeded], Closed: n[federation.WorkClosed],
			Settled: n[federation.WorkSettled], Muted: n[federation.WorkMuted],
		})
	}
	r.Partial = r.Received == limit
	r.BySeverity, r.Muted, r.BySource, r.BySite = bySeverity(severities), bySeverity(muted),
		byNumber(sources), byNumber(sites)
	return nil
}

func bySeverity(counts map[string]int) []federation.ReportCount {
	var all []federation.ReportCount
	for _, severity := range federation.Severities() {
		all = append(all, federation.ReportCount{Name: string(severity), Alerts: counts[string(severity)]})
	}
	return all
}

func byNumber(counts map[string]int) []federation.ReportCount {
	all := []federation.ReportCount{}
	for name, n := range counts {
		all = append(all, federation.ReportCount{Name: name, Alerts: n})
	}
	slices.SortFunc(all, func(a, b federation.ReportCount) int {
		return cmp.Or(b.Alerts-a.Alerts, strings.Compare(a.Name, b.Name))
	})
	return all
}

// readOwnerTimes reads how long the alerts of the period had no owner.
func readOwnerTimes(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, limit int) error {
	var rows []struct {
		CreatedAt sqldb.Timestamp `bun:"created_at"`
		OwnedAt   sqldb.Timestamp `bun:"owned_at"`
	}
	alerts := ofPeriod(tx, r.ReportPeriod, limit).Column("created_at").
		ColumnExpr("COALESCE(origin_alert_id, id) AS about_id, COALESCE(origin_site, '') AS about_site")
	// PostgreSQL would answer a join from the owners of all time.
	err := tx.NewSelect().TableExpr("(?) AS c", alerts).ColumnExpr(`c.created_at, (SELECT min(sl.at) FROM site_log AS sl
		WHERE sl.about_id = c.about_id AND (sl.about_site = c.about_site AND sl.kind = ?) IS TRUE) AS owned_at`,
		federation.EntryOwner).Scan(ctx, &rows)
	var times []time.Duration
	for _, row := range rows {
		if !row.OwnedAt.IsZero() && row.OwnedAt.Before(r.To) {
			times = append(times, max(row.OwnedAt.Sub(row.CreatedAt.Time), 0))
		}
	}
	r.ToOwner = federation.MedianOf(times)
	return err
}

// readClosed reads the alerts that were closed in the period, with the reasons.
func readClosed(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, _ int) error {
	var rows []alertdb.Row
	err := tx.NewSelect().Model(&rows).
		Column("id", "title", "severity", "tlp", "status", "source", "created_at", "updated_at", "closed_at", "tracking",
			"origin_site", "origin_name", "origin_alert_id", "origin_status", "origin_source").
		Where("?", closedIn(r.ReportPeriod)).OrderExpr("updated_at DESC, id DESC").Limit(reportedClosed).Scan(ctx)
	if err != nil {
		return err
	}
	r.Partial = r.Partial || len(rows) == reportedClosed
	times := make([]time.Duration, len(rows))
	for i, row := range rows {
		if row.ClosedAt.IsZero() { // by version 0.1.0
			rows[i].ClosedAt = row.UpdatedAt
		}
		times[i] = max(rows[i].ClosedAt.Sub(row.CreatedAt.Time), 0)
	}
	r.ToClose = federation.MedianOf(times)
	slices.SortStableFunc(rows, func(a, b alertdb.Row) int {
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), a.ClosedAt.Compare(b.ClosedAt.Time))
	})
	r.ClosedAlerts = []federation.ReportAlert{}
	for _, row := range rows[:min(len(rows), federation.MaxReportAlerts)] {
		a := row.Alert()
		shown := federation.ReportAlertOf(r.SiteID, a)
		shown.ClosedAt = a.ClosedAt
		if shown.Reason, shown.Person, err = readReason(ctx, tx, r.SiteID, a); err != nil {
			return err
		}
		r.ClosedAlerts = append(r.ClosedAlerts, shown)
	}
	return nil
}

// readReason returns the reason with which a site closed an alert last, and who closed it. This site has priority.
func readReason(ctx context.Context, tx bun.Tx, own federation.SiteID,
	a federation.Alert) (reason, person string, err error) {
	entries, err := logdb.EntriesAbout(ctx, tx, federation.AboutOf(own, a))
	isOwn := false
	for _, e := range entries {
		var body federation.StatusBody
		if e.Kind != federation.EntryStatus || json.Unmarshal(e.Body, &body) != nil || body.To != a.Status ||
			isOwn && e.Site != own {
			continue
		}
		reason, person, isOwn = body.Reason, e.Person, e.Site == own
	}
	return reason, person, err
}

// readOpen reads the alerts that needed work at the end of the period.
func readOpen(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, limit int) error {
	candidates, err := mayBeOpenAtEnd(ctx, tx, r, limit/countedFactor)
	if err != nil {
		return err
	}
	counts, f := map[string]int{}, folds{}
	r.OpenAlerts = []federation.ReportAlert{}
	for _, condition := range openAtEnd(r) {
		alerts := func() *bun.SelectQuery {
			return alertdb.NewestFirst(candidates().Where("?", condition).Where("created_at < ?", sqldb.Stamp(r.To)))
		}
		var rows []struct {
			Severity string `bun:"severity"`
			Alerts   int    `bun:"alerts"`
		}
		if err := tx.NewSelect().
			TableExpr("(?) AS c", alerts().Column("severity").Limit(int64(limit))).
			ColumnExpr("severity, count(*) AS alerts").Group("severity").Scan(ctx, &rows); err != nil {
			return err
		}
		total := 0
		for _, row := range rows {
			counts[row.Severity] += row.Alerts
			total += row.Alerts
		}
		r.Partial = r.Partial || total == limit
		for _, severity := range []federation.Severity{federation.Critical, federation.High} {
			var found []alertdb.Row
			if err := alerts().ExcludeColumn("raw_log", "description", "iocs").
				Where("severity = ?", severity).Limit(federation.MaxReportAlerts).Scan(ctx, &found); err != nil {
				return err
			}
			folded := alerts().Where("severity = ?", severity).Limit(int64(foldedFactor * limit))
			storms, err := stormdb.All(ctx, tx)
			if err != nil {
				return err
			}
			if err := f.read(ctx, folded, federation.EntryOwner, storms); err != nil {
				return err
			}
			for _, row := range found {
				r.OpenAlerts = append(r.OpenAlerts, federation.ReportAlertOf(r.SiteID, row.Alert()))
			}
		}
	}
	r.Open = bySeverity(counts)
	slices.SortStableFunc(r.OpenAlerts, func(a, b federation.ReportAlert) int {
		return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), b.CreatedAt.Compare(a.CreatedAt))
	})
	r.OpenAlerts = r.OpenAlerts[:min(len(r.OpenAlerts), 2*federation.MaxReportAlerts)]
	r.OpenRows, err = f.rows(ctx, tx, r, 2*federation.MaxReportAlerts)
	return err
}

func readLinkFailures(ctx context.Context, tx bun.Tx, r *federation.ShiftReport, _ int) error {
	var rows []meshdb.TransitionRow
	if err := tx.NewSelect().Model(&rows).Where("at >= ?", sqldb.Stamp(r.From)).
		Where("kind = ?", federation.LinkTransition).Order("at", "id").Limit(reportedChanges).Scan(ctx); err != nil {
		return err
	}
	r.Partial = r.Partial || len(rows) == reportedChanges
	changes := make([]federation.Transition, len(rows))
	for i, row := range rows {
		changes[i] = row.Transition()
	}
	var links []meshdb.LinkRow
	if err := tx.NewSelect().Model(&links).Column("id", "status").Scan(ctx); err != nil {
		return err
	}
	now := map[string]federation.LinkStatus{}
	for _, l := range links {
		now[l.ID] = l.Status
	}
	r.LinkFailures = federation.LinkFailures(r.ReportPeriod, changes, now)
	return nil
}
