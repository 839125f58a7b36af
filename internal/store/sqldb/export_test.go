package sqldb

// The tests are in another package, because they use the whole store. They need these names.

const (
	Broken       = broken
	NoAnswer     = noAnswer
	NoConnection = noConnection
	TooSlow      = tooSlow
)

var KindOfSQLite = kindOfSQLite
