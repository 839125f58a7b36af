package alertdb

import (
	"context"
	"slices"
	"strings"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PrefixRange returns the bounds of the range that contains all indexed values that begin with text.
func PrefixRange(text string) (from, until string) {
	text = IndexedPart(text)
	return text, text + "\U0010FFFF"
}

// IndexedPart returns the part of a value that is indexed: its first 128 characters in lower case.
func IndexedPart(value string) string {
	if len(value) > 128 { // bytes; fewer bytes cannot be more than 128 characters
		r := []rune(value)
		value = string(r[:min(len(r), 128)])
	}
	return strings.ToLower(value)
}

// MarkRow is a search mark: an IOC, a technique or an asset of an alert, by which a search finds the alert. Search
// marks also reveal campaigns.
type MarkRow struct {
	bun.BaseModel `bun:"table:alert_marks,alias:m"`
	AlertID       string            `bun:"alert_id"`
	Site          federation.SiteID `bun:"site"`
	Kind          string            `bun:"kind"`
	Value         string            `bun:"value"`
	Head          string            `bun:"head"`
	CreatedAt     sqldb.Timestamp   `bun:"created_at"`
	Key           string            `bun:"key"` // see [match.Key]; empty until [Tables.AddMarkKeys] sets it
}

// newMark returns the search mark of an alert for the given value.
func newMark(a Row, kind, value string) MarkRow {
	m := MarkRow{
		AlertID: a.ID, CreatedAt: a.CreatedAt, Kind: kind, Value: value, Head: IndexedPart(value), Key: match.Key(value),
	}
	if a.OriginSite != nil {
		m.Site = *a.OriginSite
	}
	return m
}

// appendMarks appends all search marks of an alert to rows.
func appendMarks(rows []MarkRow, a Row) []MarkRow {
	add := func(kind string, values []string) {
		for i, v := range values {
			if !slices.Contains(values[:i], v) {
				rows = append(rows, newMark(a, kind, v))
			}
		}
	}
	add(federation.Technique, a.MitreTechniques)
	add(federation.Asset, a.AffectedAssets)
	for _, i := range a.IOCs { // have no duplicates
		rows = append(rows, newMark(a, string(i.Type), i.Value))
	}
	return rows
}

// mark queues the statements that store the search marks of new alerts.
func mark(p *sqldb.Pipe, alerts ...Row) error {
	for batch := range slices.Chunk(AllMarksOf(alerts), 500) {
		marks, err := sqldb.InsertStatement(p, batch, "", "", nil)
		if err != nil {
			return err
		}
		p.Add(marks)
	}
	return nil
}

// AllMarksOf returns the search marks of the given alerts.
func AllMarksOf(alerts []Row) []MarkRow {
	rows := make([]MarkRow, 0, 4*len(alerts))
	for _, a := range alerts {
		rows = appendMarks(rows, a)
	}
	return rows
}

// remark queues the statements that update the search marks of a changed alert. The parameter newAssets contains the
// new assets that are not in the alert's AffectedAssets.
func remark(p *sqldb.Pipe, was, now Row, newAssets []string) error {
	before, after := appendMarks(nil, was), append(appendMarks(nil, now), hiddenMarks(now, newAssets)...)
	missing := func(from []MarkRow) func(MarkRow) bool {
		return func(m MarkRow) bool {
			return slices.ContainsFunc(from, func(o MarkRow) bool { return o.Kind == m.Kind && o.Value == m.Value })
		}
	}
	for _, gone := range slices.DeleteFunc(slices.Clone(before), missing(after)) {
		p.Add(deleteMark(gone))
	}
	return sqldb.AddInsert(p, slices.DeleteFunc(after, missing(before)), "")
}

// hiddenMarks returns the search marks of those given assets that are not in the alert's AffectedAssets.
func hiddenMarks(a Row, assets []string) []MarkRow {
	var marks []MarkRow
	for _, asset := range assets {
		if !slices.Contains(a.AffectedAssets, asset) {
			marks = append(marks, newMark(a, federation.Asset, asset))
		}
	}
	return marks
}

// deleteMark returns the statement that deletes one search mark. It selects by the time of the alert too, because the
// index begins with it.
func deleteMark(m MarkRow) sqldb.Statement {
	return sqldb.Statement{
		Query: "DELETE FROM alert_marks WHERE created_at = $1 AND alert_id = $2 AND kind = $3 AND value = $4",
		Args:  []any{m.CreatedAt.Time, m.AlertID, m.Kind, m.Value},
		Alone: func(ctx context.Context, tx bun.Tx) error {
			_, err := tx.NewDelete().Model((*MarkRow)(nil)).Where("created_at = ?", m.CreatedAt).
				Where("alert_id = ?", m.AlertID).Where("kind = ?", m.Kind).Where("value = ?", m.Value).Exec(ctx)
			return err
		},
	}
}

// unmark deletes the search marks of existing alerts. It selects by the time of the alert too, because the index begins
// with it.
func unmark(ctx context.Context, tx bun.IDB, ids ...string) error {
	of := tx.NewSelect().Model((*Row)(nil)).Column("created_at", "id").Where("id IN ?", bun.Tuple(ids))
	_, err := tx.NewDelete().Model((*MarkRow)(nil)).Where("(created_at, alert_id) IN (?)", of).Exec(ctx)
	return err
}

// IsOfField returns the condition that the search mark m is an IOC, an asset or a technique.
func IsOfField(field query.Field) sqldb.Condition {
	switch field { //nolint:exhaustive // every mark is a value
	case query.IOC:
		return bun.SafeQuery("m.kind NOT IN (?, ?)", federation.Asset, federation.Technique)
	case query.Asset, query.Technique:
		return bun.SafeQuery("m.kind = ?", string(field))
	}
	return bun.SafeQuery("1 = 1")
}

// WithMarks starts a query of the search marks m of the alerts a, which must have the columns id and created_at.
func WithMarks(tx bun.IDB, alerts *bun.SelectQuery) *bun.SelectQuery {
	return tx.NewSelect().TableExpr("(?) AS a", alerts).Join("CROSS JOIN alert_marks AS m").
		Where("m.created_at = a.created_at AND m.alert_id = a.id")
}
