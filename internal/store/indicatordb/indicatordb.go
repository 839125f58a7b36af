// Package indicatordb stores the state of each indicator, which it takes from the entries in the site log, and the
// sightings of indicators.
package indicatordb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as IndicatorTables.
type Tables struct {
	db      *sqldb.DB
	watched *watchlist
}

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db, &watchlist{}} }
