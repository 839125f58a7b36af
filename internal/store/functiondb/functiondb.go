// Package functiondb stores the own functions of a site, the events that wait for them, and their results.
// docs/adr/0023-events-wait-for-own-functions-in-the-database.md explains why the events are in a table.
package functiondb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as FunctionTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
