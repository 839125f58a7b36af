// Package mutedb stores the mute rules and applies them to the stored alerts. Package intake applies them to new
// records.
package mutedb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as MuteTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
