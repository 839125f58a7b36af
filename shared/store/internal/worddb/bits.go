package worddb

import (
	"strings"
	"unicode"
)

// The format of the bits. They are stored, so a change needs a migration that deletes all blocks.
const (
	gramBytes  = 4    // a shorter word excludes no block
	blockBytes = 4000 // fits into a page of SQLite, and twice into one of PostgreSQL
)

// eachBit calls f with the hash of each run of [gramBytes] bytes in a text. Upper and lower case are equal.
func eachBit(text string, f func(bit uint32)) {
	var gram uint32
	for i, b := range []byte(strings.Map(fold, text)) {
		if gram = gram<<8 | uint32(b); i >= gramBytes-1 {
			f(uint32(uint64(gram)*0x9e3779b97f4a7c15>>32) % (8 * blockBytes))
		}
	}
}

// fold returns the same character for all that a search treats as equal.
func fold(r rune) rune {
	if r <= unicode.MaxASCII {
		return unicode.ToUpper(r)
	}
	lower := unicode.ToLower(r)
	least := lower
	for other := unicode.SimpleFold(lower); other != lower; other = unicode.SimpleFold(other) {
		least = min(least, other)
	}
	return least
}
