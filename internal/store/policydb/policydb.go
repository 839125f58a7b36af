// Package policydb stores the policy that this site applies and the gates of the peers, and combines them into the
// gates in force.
package policydb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as PolicyTables.
type Tables struct {
	db      *sqldb.DB
	inForce *InForce
}

// New returns the operations in db. All parts of a store must get the same inForce.
func New(db *sqldb.DB, inForce *InForce) Tables { return Tables{db, inForce} }
