// Package rulename derives the name of a rule from the title of an alert, by removing the words that vary. It uses
// nothing but the title, so that all sites agree. In doubt it keeps a word, because two attacks with one name would
// share a row.
//
// Each stored alert has the [Key] of its name. A change of this package needs a migration that sets these keys to 0.
package rulename

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"unicode"
)

// Gap stands in a name for a word that varies.
const Gap = "…"

// Of returns the name of the rule that has raised an alert with this title. A name is its own name.
func Of(title string) string {
	if strings.ContainsAny(title, `/\`) {
		title = home.ReplaceAllString(title, "${1}"+Gap+"${2}")
	}
	var name strings.Builder
	words, copied := split(title), 0
	for i, w := range words {
		if w.varies(textAt(words, i-1), textAt(words, i+1)) || (i == 0 && w.isLeadingHost(title)) {
			name.WriteString(title[copied:w.start] + w.keptStart(words) + Gap)
			copied = w.start + len(w.text)
		}
	}
	if copied == 0 {
		return title
	}
	if name.WriteString(title[copied:]); !strings.ContainsFunc(name.String(), unicode.IsLetter) {
		return title // the ID is all that tells the rules apart
	}
	return name.String()
}

// Key returns a number that is equal for titles with the same name, and never 0.
func Key(title string) int64 {
	sum := sha256.Sum256([]byte(Of(title)))
	return int64(binary.BigEndian.Uint64(sum[:])>>1) | 1
}

// word is a part of a title without the punctuation around it.
type word struct {
	text  string
	start int
}

func split(title string) (words []word) {
	end := 0
	for field := range strings.FieldsFuncSeq(title, separates) {
		start := end + strings.Index(title[end:], field)
		if end = start + len(field); strings.Trim(field, ".:!?-") != "" {
			words = append(words, word{strings.TrimRight(field, ".:!?-"), start})
		}
	}
	return words
}

func separates(r rune) bool {
	return unicode.IsSpace(r) || strings.ContainsRune(`()[]{}<>"',;|=“”‘’`, r)
}

func textAt(words []word, i int) string {
	if i < 0 || i >= len(words) {
		return ""
	}
	return words[i].text
}
