// Package alertdb stores alerts with their sensor records, assets and search marks. Package intake decides which alert
// a record creates or changes, and package listdb lists and searches alerts.
package alertdb

import "github.com/auroramesh/auroramesh/internal/store/sqldb"

// Tables has the operations of this package. A Store embeds it as AlertTables.
type Tables struct{ db *sqldb.DB }

// New returns the operations in db.
func New(db *sqldb.DB) Tables { return Tables{db} }
