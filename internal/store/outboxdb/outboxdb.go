// Package outboxdb stores the messages that wait to be published, and the stream position of each published alert.
package outboxdb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as OutboxTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
