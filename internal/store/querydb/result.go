package querydb

import (
	"context"
	"regexp"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The tables with the results of own functions.
const (
	fieldTable   = "alert_fields"
	resultTable  = "function_results"
	versionTable = "function_versions"
)

// hasField selects the alerts to which an own function has added a field with one of the values of the term.
func (p *plan) hasField(ctx context.Context, t query.Term) (condition, cost, error) {
	if t.AnyValue {
		return p.hasResult(ctx, fieldTable, "r.value", bun.SafeQuery("r.name = ?", t.Name))
	}
	return p.hasResult(ctx, fieldTable, "r.value",
		bun.SafeQuery("r.name = ? AND ?", t.Name,
			sqldb.Or(append(p.like("r.value", t.Patterns), sqldb.In("r.value", t.Values))...)))
}

// shortDigest matches a value whose version is the start of a digest.
var shortDigest = regexp.MustCompile(`@[0-9a-f]{6,11}$`)

// wasHandledBy selects the alerts that one of the own functions has handled or raised. A value is NAME or NAME@VERSION.
func (p *plan) wasHandledBy(ctx context.Context, values []string) (condition, cost, error) {
	versions := make([]sqldb.Condition, len(values))
	for i, v := range values {
		switch {
		case shortDigest.MatchString(v): // g is the character after the last digit
			versions[i] = bun.SafeQuery("r.version >= ? AND r.version < ?", v, v+"g")
		case strings.Contains(v, "@"):
			versions[i] = bun.SafeQuery("r.version = ?", v)
		default: // A is the character after @
			versions[i] = bun.SafeQuery("r.version > ? AND r.version < ?", v+"@", v+"A")
		}
	}
	return p.hasResult(ctx, versionTable, "r.version", sqldb.Or(versions...))
}

// hasResult selects the alerts that have a row r with the condition in a table of results. If these rows are many, it
// reads the rows of each alert instead. It counts them in the order of a column that selects their index.
func (p *plan) hasResult(ctx context.Context, table, order bun.Safe, row sqldb.Condition) (condition, cost, error) {
	rows := func() *bun.SelectQuery { return p.tx.NewSelect().TableExpr("? AS r", table) }
	n, err := p.countTo(ctx, rows().Where("?", row).OrderExpr("?", order), p.limits.Rows+1)
	if n > p.limits.Rows { // with a value instead of EXISTS, PostgreSQL never reads the whole table
		first := rows().ColumnExpr("1").Where("r.alert_id = a.id").Where("?", unindexed(row)).Limit(1)
		return where("(?) = 1", first), scanned, err
	}
	return where("a.id IN (?)", rows().ColumnExpr("r.alert_id").Where("?", row)), few, err
}

// ResultColumns returns the names of the fields that own functions have added to the stored alerts, and whether any
// alert has a verdict.
func (s Tables) ResultColumns(ctx context.Context) (c federation.ResultColumns, err error) {
	const doing = "listing the fields of own functions"
	if c.Fields, err = distinct(ctx, s.db.Reader, fieldTable, "name"); err != nil {
		return c, sqldb.Failed(doing, err)
	}
	levels, err := distinct(ctx, s.db.Reader, resultTable, "verdict")
	if err != nil {
		return c, sqldb.Failed(doing, err)
	}
	c.Verdicts = len(levels) > 0
	return c, nil
}
