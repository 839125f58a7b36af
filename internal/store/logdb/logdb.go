// Package logdb stores the site log: its entries, the files that they name, and how far this site and its peers have
// read each other's log. Package logsync exchanges entries with the peers.
package logdb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as LogTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
