package deliverydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// EachOpenShared calls f for the open local alerts that were raised before a position and could be shared, newest
// first, until f returns false. The alerts have only the fields that a gate checks. Its cost follows the open alerts.
func (s Tables) EachOpenShared(ctx context.Context, before federation.Mark, f func(federation.Alert) bool) error {
	const doing = "reading the open alerts"
	// IS TRUE and the expression in the order keep the database from using an index that also has the closed alerts.
	rows, err := workdb.FromIndex(s.db.Reader, "alerts_work").
		Column("id", "version", "severity", "shared_severity", "tlp", "source", "created_at").
		Where("?", workdb.IsInWorkIndex()).Where("?", sqldb.In("a.severity", federation.Severities())).
		Where("(origin_site IS NULL AND shared_severity <> '' AND retracted_at IS NULL) IS TRUE").
		Where("((created_at, id) < (?, ?)) IS TRUE", sqldb.Stamp(before.At), before.ID).
		OrderExpr("COALESCE(created_at, updated_at) DESC, id DESC").Rows(ctx)
	if err != nil {
		return sqldb.Failed(doing, err)
	}
	defer rows.Close() //nolint:errcheck // the query only reads
	for rows.Next() {
		var r alertdb.Row
		if err := rows.Scan(&r.ID, &r.Version, &r.Severity, &r.SharedSeverity, &r.TLP, &r.Source, &r.CreatedAt); err != nil {
			return sqldb.Failed(doing, err)
		}
		if !f(r.Alert()) {
			break
		}
	}
	return sqldb.Failed(doing, rows.Err())
}

// ExcludedCopies returns the alerts of an origin that have the mark of [alertdb.Tables.MarkExcluded]. It reads all
// alerts of this origin.
func (s Tables) ExcludedCopies(ctx context.Context, origin federation.SiteID) ([]federation.Held, error) {
	q := s.db.Reader.NewSelect().Model((*alertdb.Row)(nil)).Where("origin_site = ?", origin).
		Where("?", alertdb.IsExcluded())
	held, _, err := s.copies(ctx, q, origin, time.Now().AddDate(100, 0, 0))
	return held, err
}

// RuleRetention is the Rule of a [RejectedAlert] that retention has deleted while it was open at its origin. Without
// this trace, the list of the open alerts would bring it back.
const RuleRetention federation.SharingRule = "retention"

// RememberOpenCopies stores a rejection for those of some alerts that are open at their origin, before retention
// deletes them.
func RememberOpenCopies(ctx context.Context, tx bun.IDB, ids []string) error {
	_, err := tx.NewRaw("INSERT INTO refused_alerts (origin_site, origin_alert_id, version, rule, reason, raised_at, at) "+
		"SELECT origin_site, origin_alert_id, version, ?, ?, raised_at, updated_at FROM alerts WHERE ? AND "+
		"(origin_site IS NOT NULL AND retracted_at IS NULL AND origin_status NOT IN (?)) IS TRUE "+sqldb.SkipExisting,
		RuleRetention, "retention has deleted the closed copy", sqldb.In("id", ids), bun.List(federation.ClosedStatuses())).
		Exec(ctx)
	return err
}
