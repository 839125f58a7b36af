// Package listdb lists, searches, counts and exports alerts. It only reads. Each query examines a limited number of
// rows; see docs/adr/0014-a-search-looks-so-far.md.
package listdb

import "github.com/auroramesh/auroramesh/shared/store/internal/sqldb"

// Tables has the operations of this package. Other programs use it as store.ListTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
