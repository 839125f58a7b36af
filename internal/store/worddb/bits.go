package worddb

import (
	"strings"
	"unicode"
)

// The format of the bits. They are stored, so a change needs a migration that deletes all blocks.
const (
	gramBytes  = 4    // shorter runs have short bits
	blockBytes = 4000 // fits into a page of SQLite, and twice into one of PostgreSQL
)

// folded returns a text in which upper and lower case are equal.
func folded(text string) []byte { return []byte(strings.Map(fold, text)) }

// eachBit calls f with the hash of each run of [gramBytes] bytes in a folded text.
func eachBit(text []byte, f func(bit uint32)) {
	var gram uint32
	for i, b := range text {
		if gram = gram<<8 | uint32(b); i >= gramBytes-1 {
			f(uint32(uint64(gram)*0x9e3779b97f4a7c15>>32) % (8 * blockBytes))
		}
	}
}

// symbols is the number of values of [symbol]. All short bits and end bits fit into [blockBytes].
const symbols = 31

// symbol tells all letters of ASCII apart, and four classes of digits.
func symbol(b byte) uint32 {
	switch {
	case b >= 'A' && b <= 'Z':
		return uint32(b - 'A')
	case b >= '0' && b <= '9':
		return 26 + uint32(b-'0')%4
	}
	return symbols - 1
}

// shortBit returns the bit for two or three bytes of a folded text. It is no hash, because such a word has only this
// bit: if it shared it with a common word, it would exclude no block.
func shortBit(run []byte) uint32 {
	bit := symbol(run[0])*symbols + symbol(run[1])
	if len(run) == 2 {
		return bit
	}
	return symbols*symbols + bit*symbols + symbol(run[2])
}

// eachShortBit calls f with the bit of each run of two and of three bytes in a folded text.
func eachShortBit(text []byte, f func(bit uint32)) {
	for end := 2; end <= len(text); end++ {
		f(shortBit(text[end-2 : end]))
		if end > 2 {
			f(shortBit(text[end-3 : end]))
		}
	}
}

// eachEndBit calls f with the bit for the last two bytes of a folded value, if it has two. With it, the pattern *.exe
// skips the blocks in which only a description names such a file.
func eachEndBit(value []byte, f func(bit uint32)) {
	const first = symbols*symbols + symbols*symbols*symbols
	if len(value) >= 2 {
		f(first + shortBit(value[len(value)-2:]))
	}
}

// bitSet has [blockBytes] bytes.
type bitSet []byte

func (s bitSet) add(bit uint32) { s[bit/8] |= 1 << (bit % 8) }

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
