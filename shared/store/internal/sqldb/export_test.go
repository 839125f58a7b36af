package sqldb

// The tests are in another package, because they use the whole store. They need these names.

const (
	Broken   = broken
	NoAnswer = noAnswer
	TooSlow  = tooSlow
)

var (
	AppendCopied = appendCopied
	KindOfSQLite = kindOfSQLite
)
