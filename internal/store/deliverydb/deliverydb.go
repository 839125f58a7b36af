// Package deliverydb stores what happened to shared alerts: rejections, reconciliations, resends, stalled deliveries
// and drops from the backlog. It also stores the reports of drills.
package deliverydb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as DeliveryTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
