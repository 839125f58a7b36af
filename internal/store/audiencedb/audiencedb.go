// Package audiencedb stores what sites need to work without the origin of an alert: the statements about audiences,
// and the signed messages of alerts. Package internal/sharing/audience has the rules.
package audiencedb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as AudienceTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
