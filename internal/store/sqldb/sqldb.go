// Package sqldb opens and migrates the database of a site, and runs the transactions of the other packages of the
// store. The same queries work on PostgreSQL and SQLite. The differences between the two are in this package: in
// dialect.go, in the column types and in the folder migrations.
//
// It owns the table of migrations and the tables of the audit log, because each transaction can add an audit record.
//
// # Order of locks
//
// All transactions take their locks in this order, which prevents deadlocks:
//
//  1. new records: [Pipe.LockNewRecords]
//  2. the head of the audit log: [DB.Write] takes it for a request that is audited
//  3. an own function
//  4. alerts, by ID, and then their calls of own functions
//  5. the head of the site log
//  6. the head of the restrictions
//
// The row of a log peer comes before the head of the site log. Sites come before links, each by ID.
package sqldb
