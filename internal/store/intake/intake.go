// Package intake raises, changes, receives and recovers alerts. It owns no table. Its transactions join the policy, the
// mute rules, the alerts, the site log and the outbox.
package intake

import (
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// Tables has the operations of this package. A Store embeds it as IntakeTables.
type Tables struct {
	db      *sqldb.DB
	inForce *policydb.InForce
}

// New returns the operations in db. All parts of a store must get the same inForce.
func New(db *sqldb.DB, inForce *policydb.InForce) Tables { return Tables{db, inForce} }
