// Package accessdb stores people, API keys and sessions, and reads and checks the audit log. Package sqldb owns the
// tables of the audit log, because each transaction can add a record.
package accessdb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as AccessTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
