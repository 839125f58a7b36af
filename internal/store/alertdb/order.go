package alertdb

import (
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// LastRecord is the time of the last record of the alert a.
const LastRecord = "COALESCE(a.last_seen_at, a.observed_at, a.created_at)"

// NewestFirst sorts alerts in the order of the queue.
func NewestFirst(q *bun.SelectQuery) *bun.SelectQuery { return q.OrderExpr("created_at DESC, id DESC") }

// InRange limits a query to the period of a page, and to the alerts after its cursor.
func InRange(q *bun.SelectQuery, of federation.AlertQuery) *bun.SelectQuery {
	if !of.Since.IsZero() {
		q = q.Where("created_at >= ?", sqldb.Stamp(of.Since))
	}
	if !of.Until.IsZero() {
		q = q.Where("created_at < ?", sqldb.Stamp(of.Until))
	}
	if !of.After.IsZero() {
		q = q.Where("(created_at, id) < (?, ?)", sqldb.Stamp(of.After.At), of.After.ID)
	}
	return q
}

// IsAmong selects the alerts a with one of the IDs or hashes. No list is empty, or SQLite would read the whole table.
func IsAmong(ids, hashes []string) sqldb.Condition {
	return sqldb.Or(sqldb.In("a.id", append(ids, "-")), sqldb.In("a.dedup_hash", append(hashes, "-")))
}
