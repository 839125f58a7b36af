// Package stormdb stores the storms whose alerts share an IOC or an asset, so that their rows outlast the ten minutes
// in which a site can find them. The alerts of one rule fold anyway, and need no such record.
package stormdb

import (
	"context"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// RaisedAt is the time at which its origin has stored the alert a.
const RaisedAt = "COALESCE(a.raised_at, a.created_at)"

// Row is a storm. It has the alerts with a value and a severity that one sensor has raised in a period.
type Row struct {
	bun.BaseModel `bun:"table:storms"`
	ID            string            `bun:"id,pk"`
	Origin        federation.SiteID `bun:"origin"` // empty: this site
	Sensor        string            `bun:"sensor"`
	Field         query.Field       `bun:"field"`
	Value         string            `bun:"value"`
	From          sqldb.Timestamp   `bun:"raised_from"`
	Until         sqldb.Timestamp   `bun:"raised_until"`
	StoredFrom    sqldb.Timestamp   `bun:"stored_from"` // keeps its queries out of the history of the value
	FoundAt       sqldb.Timestamp   `bun:"found_at"`
	// Severity is empty if version 0.6.0 has stored the storm, until the site has divided it.
	Severity federation.Severity `bun:"severity"`
}

// All returns the storms. An alert of several belongs to the first one.
func All(ctx context.Context, tx bun.IDB) (all []Row, err error) {
	err = tx.NewSelect().Model(&all).Order("found_at", "id").Scan(ctx)
	return all, err
}

// Save stores new and extended storms, and deletes those with the IDs in ended.
func Save(ctx context.Context, tx bun.IDB, changed []Row, ended []string) error {
	_, err := tx.NewDelete().Model((*Row)(nil)).Where("?", sqldb.In("id", ended)).Exec(ctx)
	if err == nil && len(changed) > 0 {
		_, err = tx.NewInsert().Model(&changed).On("CONFLICT (id) DO UPDATE").Set("raised_until = EXCLUDED.raised_until").
			Exec(ctx)
	}
	return err
}

func (r Row) hasSensorAndSeverity() sqldb.Condition {
	return bun.SafeQuery("COALESCE(NULLIF(a.origin_source, ''), a.source) = ? AND ? IN ('', a.severity)", r.Sensor,
		r.Severity)
}

func (r Row) isInPeriod() sqldb.Condition {
	return bun.SafeQuery(RaisedAt+" BETWEEN ? AND ?", r.From, r.Until)
}

func (r Row) isMark() sqldb.Condition {
	return bun.SafeQuery("m.head = ? AND m.site = ? AND m.created_at >= ? AND ?", alertdb.IndexedPart(r.Value), r.Origin,
		r.StoredFrom, alertdb.IsOfField(r.Field))
}

// Has returns the condition that the alert a belongs to the storm. It chooses no index of the alerts.
func (r Row) Has() sqldb.Condition {
	return bun.SafeQuery(`(? AND ? AND (SELECT 1 FROM alert_marks AS m WHERE m.created_at = a.created_at AND
		m.alert_id = a.id AND (?) IS TRUE LIMIT 1) IS NOT NULL)`, r.hasSensorAndSeverity(), r.isInPeriod(), r.isMark())
}

// WithValue starts a query of the alerts a of the sensor with the value, among the newest limit of its origin.
func (r Row) WithValue(tx bun.IDB, limit int64) *bun.SelectQuery {
	marks := tx.NewSelect().Model((*alertdb.MarkRow)(nil)).Column("alert_id").Where("?", r.isMark()).
		OrderExpr("m.created_at DESC").Limit(limit)
	return tx.NewSelect().Model((*alertdb.Row)(nil)).Where("a.id IN (?) AND ?", marks, r.hasSensorAndSeverity())
}

// Alerts starts a query of the alerts a of the storm.
func (r Row) Alerts(tx bun.IDB) *bun.SelectQuery {
	return r.WithValue(tx, sqldb.Unlimited).Where("?", r.isInPeriod())
}

// IDOfAlert returns the ID of the first of the storms that has the alert a, or an empty text.
func IDOfAlert(storms []Row) sqldb.Condition {
	if len(storms) == 0 {
		return bun.SafeQuery("''")
	}
	text, args := "CASE", []any{}
	for _, s := range storms {
		text, args = text+" WHEN ? THEN ?", append(args, s.Has(), s.ID)
	}
	return bun.SafeQuery(text+" ELSE '' END", args...)
}
