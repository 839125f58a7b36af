// Package logsync decides which entries and files a peer may read, stores the entries of peers, and deletes entries
// that have no use. It owns no table. Its transactions join the site log, indicators, cases and the policy.
// Package functions/sitelog describes the protocol.
package logsync

import (
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// Tables has the operations of this package. A Store embeds it as LogSyncTables.
type Tables struct {
	db    *sqldb.DB
	cover assignment.Cover
}

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db: db} }

// CoveredBy returns the operations of a site for which some peers cover. It stores their closures as requests.
func (s Tables) CoveredBy(peers assignment.Cover) Tables { return Tables{s.db, peers} }
