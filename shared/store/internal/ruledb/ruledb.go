// Package ruledb counts and folds alerts by their rule or their storm, and finds storms. It owns no table.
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

// CountRules is [Tables.TallyRows] with a count for each title. isComplete is false if some alerts are not counted.
func (s Tables) CountRules(ctx context.Context, of querydb.Selection) (all []RuleCount, isComplete bool, err error) {
	sameLabel := func(l federation.TLP) federation.TLP { return l }
	tallies, isComplete, err := s.tally(ctx, of, bun.SafeQuery("1 = 1"), maxTallies, sameLabel)
	for _, t := range tallies {
		for _, c := range t.Titles {
			all = append(all, RuleCount{t.Origin, t.Sensor, c.Title, t.Severity, t.TLP, c.Alerts, c.AlertID, c.Since})
			t.Alerts -= c.Alerts
		}
		isComplete = isComplete && t.Alerts == 0
	}
	return all, isComplete, err
}
