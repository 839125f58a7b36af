package policydb

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// InForce knows whose policies this site applies, and caches the rules of the current one.
type InForce struct {
	publisher federation.SiteID // see [Tables.FollowPolicy]
	mayWiden  bool
	last      atomic.Pointer[Rules] // the rules that were last read, or nil
}

// FollowPolicy sets from which site this site applies policies, and whether they may share more than the own settings.
// It must be called before the store is used.
func (s Tables) FollowPolicy(publisher federation.SiteID, mayWiden bool) {
	s.inForce.publisher, s.inForce.mayWiden = publisher, mayWiden
}

// Publisher returns the site whose policies this site applies, or an empty ID.
func (s Tables) Publisher() federation.SiteID { return s.inForce.publisher }

// Rules are the rules of the policy in force, in a form that is fast to compare with many alerts.
type Rules struct {
	key      string // see rulesKey
	gate     federation.PolicyGate
	severity policyeffect.SeverityRules
}

// rulesKey is the SQL expression whose value changes whenever the rules of the policy in force change.
const rulesKey = "entry_id || derived_from || derived_by"

// AddQuery adds the query of the policy in force to a pipe. After [sqldb.Pipe.Flush], the result points to its rules,
// or to nil if the site applies no policy. The database returns the rules only if they have changed since the last
// query. The policy of a former publisher applies until one of the new publisher replaces it.
func (f *InForce) AddQuery(p *sqldb.Pipe) **Rules {
	rules := new(*Rules)
	if f.publisher == "" {
		return rules
	}
	known := cmp.Or(f.last.Load(), &Rules{})
	read := func(scan func(...any) error) error {
		var row PolicyRow
		var key string
		if err := scan(&key, &row.Number, &row.Rules); err != nil {
			return err
		}
		if *rules = known; key != known.key {
			*rules = &Rules{
				key, federation.PolicyGate{Number: row.Number, GateSetting: row.Rules.V.Gate, MayWiden: f.mayWiden},
				policyeffect.NewSeverityRules(row.Rules.V.Severity),
			}
			f.last.Store(*rules)
		}
		return nil
	}
	p.Add(sqldb.Statement{
		Query: "SELECT " + rulesKey + ", number, CASE WHEN " + rulesKey + " = $1 THEN '{}' ELSE rules END FROM policy " +
			"WHERE number > 0",
		Args: []any{known.key}, Row: read,
		Alone: func(ctx context.Context, tx bun.Tx) error {
			q := tx.NewSelect().Model((*PolicyRow)(nil)).ColumnExpr(rulesKey).Column("number").
				ColumnExpr("CASE WHEN "+rulesKey+" = ? THEN '{}' ELSE rules END", known.key).Where("number > 0")
			return sqldb.ReadRows(q.Rows(ctx))(read)
		},
	})
	return rules
}

// Gate returns the gate of the policy, or nil.
func (r *Rules) Gate() *federation.PolicyGate {
	if r == nil {
		return nil
	}
	return &r.gate
}

// Rate returns the severity that the policy gives to an alert.
func (r *Rules) Rate(a federation.Alert) federation.Severity {
	return r.severity.Applied(a, r.gate.MayWiden)
}
