package ruledb

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// isPending is [workdb.IsPending] in a form that does not choose the index of the rules.
const isPending = "(" + workdb.IsPending + ") IS NOT FALSE"

// sensorKey has the columns that name an origin and its sensor.
type sensorKey struct {
	Source string         `bun:"source"`
	Sensor sql.NullString `bun:"origin_source"`
}

// rule returns a rule without a title.
func (k sensorKey) rule() alertrule.Rule {
	r := alertrule.Rule{Sensor: cmp.Or(k.Sensor.String, k.Source)}
	if site, isPeer := strings.CutPrefix(k.Source, federation.FederatedSource); isPeer {
		r.Origin = federation.SiteID(site)
	}
	return r
}

func (k sensorKey) hasSensor() sqldb.Condition {
	if !k.Sensor.Valid {
		return bun.SafeQuery("a.source = ? AND a.origin_source IS NULL", k.Source)
	}
	return bun.SafeQuery("a.source = ? AND a.origin_source = ?", k.Source, k.Sensor.String)
}

// ruleKey has the columns by which the index of [workdb.ByRule] groups alerts.
type ruleKey struct {
	sensorKey
	Severity federation.Severity `bun:"severity"`
	Rule     int64               `bun:"rule"` // 0 until [Tables.NameRules] sets it
}

const (
	ruleColumns = "a.rule, a.source, a.origin_source"
	// The orders of the alerts with one key, in which that index has them.
	oldestOfRule = "a.origin_source, a.origin_alert_id, a.id"
	newestOfRule = "a.origin_source DESC, a.origin_alert_id DESC, a.id DESC"
)

// matches returns the condition that the alert a has the rule, with any severity.
func (k ruleKey) matches() sqldb.Condition {
	return bun.SafeQuery("a.rule = ? AND ?", k.Rule, k.hasSensor())
}

// group counts the alerts with one key.
type group struct {
	ruleKey
	Alerts int             `bun:"alerts"`
	Newest sqldb.Timestamp `bun:"newest"`
}

// shortHash returns a short text that identifies a longer one.
func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// NameRules sets the rule of some alerts that need work and that an older version has stored, and returns their number.
// Closed ones get none, because that would rewrite the whole history.
func (s Tables) NameRules(ctx context.Context) (int, error) {
	const doing = "naming the rules of older alerts"
	var ids []string
	err := workdb.ByRule(s.db.Reader, federation.Severities()...).Column("id").Where("a.rule = 0").
		Order("severity", "rule").Limit(int64(s.db.SearchLimits.Step)).Scan(ctx, &ids)
	if err != nil || len(ids) == 0 {
		return 0, sqldb.Failed(doing, err)
	}
	var n int
	err = s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) (err error) {
		n, err = alertdb.SetRules(ctx, tx, ids)
		return err
	})
	return n, err
}
