// Package meshdb stores the sites and links of the mesh with their history, the pinned keys of the sites, and the
// routes of relay mode.
package meshdb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as MeshTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
