package sensor

import "github.com/auroramesh/auroramesh/shared/fault"

// Limits of a record. They bound the memory and the time for converting it. docs/reference/limits.md lists them.
const (
	// MaxRecord is the maximum size of a record in bytes. A MISP event can have many thousand attributes.
	MaxRecord = 16 << 20
	// maxText is the maximum size in bytes of a record that is not JSON, such as a row of CSV or a line of CEF.
	maxText = 1 << 20
	// maxDepth is the maximum number of objects and lists around a value.
	maxDepth = 100
	// maxFields is the maximum number of fields in one object.
	maxFields = 10_000
	// maxValues is the maximum number of values in a record. Objects and lists are values too.
	maxValues = 1_000_000
	// maxDecodedValues replaces maxValues for the formats in Go. They decode a record into structs and maps, which need
	// more than ten times the memory of a [tree].
	maxDecodedValues = 100_000
	// maxCandidates is the maximum number of values in a record that are read as IOCs, assets or techniques.
	maxCandidates = 250_000
)

// exceeded returns the error for a record that has more of something than its limit permits.
func exceeded(limit int, what string) error {
	return fault.New(fault.TooLarge, "the record has more than %d %s", limit, what)
}

func tooLarge(size, limit int) error {
	return fault.New(fault.TooLarge, "the record has %d bytes; the limit is %d", size, limit)
}

var errTooDeep = exceeded(maxDepth, "levels of nesting")

// isTooDeep reports whether JSON, which may be invalid, exceeds [maxDepth].
func isTooDeep(data []byte) bool {
	var b brackets
	for _, c := range data {
		if b.add(c); b.depth > maxDepth {
			return true
		}
	}
	return false
}
