// Package restrictiondb stores what a site needs so that a restore does not undo its restrictions: the list of their
// changes, the reasons for which it holds its alerts, and the tokens of its peers. docs/operate/restore.md describes
// the rules.
//
// The owner of a gate, key or alert calls [Record] in the transaction that changes it. Package upkeep applies the
// changes that a restored database lacks.
package restrictiondb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as RestrictionTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
