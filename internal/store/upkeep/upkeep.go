// Package upkeep deletes a removed site and old alerts from all tables, and reads the shift report. It owns no table.
package upkeep

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as UpkeepTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
