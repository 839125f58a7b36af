// Package querydb answers queries about alerts, and finds the alerts and cases that are related to an alert. It owns no
// table.
package querydb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as QueryTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
