// Package ruledb counts and folds alerts by their rule, which is their origin, sensor and title. It owns no table.
package ruledb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store/internal/querydb"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// Tables has the operations of this package. Other programs use it as store.RuleTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }

// maxCounts is the number of counts at which a search stops, so that its memory is limited.
const maxCounts = 50_000

// RuleCount counts alerts with the same rule, severity and label.
type RuleCount struct {
	Origin   federation.SiteID   `bun:"origin"`
	Sensor   string              `bun:"sensor"`
	Title    string              `bun:"title"`
	Severity federation.Severity `bun:"severity"`
	TLP      federation.TLP      `bun:"tlp"`
	Alerts   int                 `bun:"alerts"`
	// AlertID is the ID of one of the alerts, and Since the time at which this site has stored the first one.
	AlertID string    `bun:"alert_id"`
	Since   time.Time `bun:"-"`
}

// CountRules counts the selected alerts, except those that their origin has muted. A rule with many alerts can have
// several counts. isComplete is false if only the newest alerts are counted.
func (s Tables) CountRules(ctx context.Context, of querydb.Selection) (all []RuleCount, isComplete bool, err error) {
	err = s.db.Read(ctx, "counting alerts by rule", func(ctx context.Context, tx bun.Tx) error {
		isComplete, err = querydb.EachWindow(ctx, s.db, tx, of, func(alerts *bun.SelectQuery) (bool, error) {
			var rows []struct {
				RuleCount
				FirstAt sqldb.Timestamp `bun:"first_at"`
			}
			err := alerts.ColumnExpr("COALESCE(a.origin_site, ?) AS origin", of.Own).
				ColumnExpr("COALESCE(NULLIF(a.origin_source, ''), a.source) AS sensor, a.title, a.severity, a.tlp").
				ColumnExpr("count(*) AS alerts, min(a.id) AS alert_id, min(a.created_at) AS first_at").
				Where("a.tracking NOT LIKE ?", `%"origin_muted":true%`).GroupExpr("1, 2, 3, 4, 5").Scan(ctx, &rows)
			for _, r := range rows {
				r.Since = r.FirstAt.Time
				all = append(all, r.RuleCount)
			}
			return len(all) < maxCounts, err
		})
		return err
	})
	return all, isComplete && len(all) < maxCounts, err
}
