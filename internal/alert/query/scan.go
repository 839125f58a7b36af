package query

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// token is a term before its words are checked.
type token struct {
	text     string
	position int // of its first character, from 1
	not      bool
	field    string
	words    []word
	isOpen   bool // a closing quote is missing
}

// word is one alternative of a term.
type word struct {
	operator, text string
	isQuoted       bool
}

var (
	fieldPattern    = regexp.MustCompile(`^([A-Za-z_]{2,}(?:\.[A-Za-z_]+)?):([^/\\]|$)`)
	operatorPattern = regexp.MustCompile(`^(>=|<=|>|<|=)`)
)

func endsWord(r rune) bool { return r == ',' || unicode.IsSpace(r) }

func isQuote(r rune) bool { return r == '"' || r == '“' || r == '”' || r == '„' }

// scan divides a text into terms.
func scan(text string) (all []token) {
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		start := rest
		t := token{position: utf8.RuneCountInString(strings.TrimRightFunc(text, unicode.IsSpace)) -
			utf8.RuneCountInString(rest) + 1}
		if len(rest) > 1 && rest[0] == '-' && rest[1] != ' ' {
			t.not, rest = true, rest[1:]
		}
		t.field, rest = cutField(rest)
		for more := true; more; {
			var w word
			if t.field != "" {
				w.operator = operatorPattern.FindString(rest)
			}
			first, _ := utf8.DecodeRuneInString(rest[len(w.operator):])
			w.isQuoted = isQuote(first)
			w.text, rest, t.isOpen = cutWord(rest[len(w.operator):])
			if rest, more = strings.CutPrefix(rest, ","); w.text != "" {
				t.words = append(t.words, w)
			}
			if next := strings.TrimSpace(rest); more && next != rest { // people put a space after a comma
				field, _ := cutField(strings.TrimPrefix(next, "-"))
				if more = field == "" && !strings.HasPrefix(next, "-"); more {
					rest = next
				}
			}
		}
		t.text = strings.TrimRight(strings.TrimSpace(start[:len(start)-len(rest)]), ",")
		all = append(all, t)
	}
	return all
}

// cutField returns the name before the colon at the start of a term, and the rest. A value such as mailto:a@b.example
// or C:\x has no field.
func cutField(text string) (field, rest string) {
	name, rest, _ := strings.Cut(text, ":")
	if lower := strings.ToLower(name); len(name) < len(text) && fieldNamed(lower) != nil {
		return lower, rest
	}
	whole, _, _ := cutWord(text)
	_, _, isValue := federation.ReadIndicator("", whole)
	if lower := strings.ToLower(name); len(name) < len(text) && isResultField(lower, isValue) {
		return lower, rest
	}
	if isValue || !fieldPattern.MatchString(text) {
		return "", text
	}
	return name, rest
}

// cutWord returns the text up to a space or a comma, or the text in quotes, in which "" stands for one quote.
func cutWord(text string) (word, rest string, isOpen bool) {
	first, size := utf8.DecodeRuneInString(text)
	if !isQuote(first) {
		if end := strings.IndexFunc(text, endsWord); end >= 0 {
			return text[:end], text[end:], false
		}
		return text, "", false
	}
	isEnd := isQuote
	if first == '"' {
		isEnd = func(r rune) bool { return r == '"' }
	}
	for rest = text[size:]; ; rest = rest[1:] {
		end := strings.IndexFunc(rest, isEnd)
		if end < 0 {
			return word + rest, "", true
		}
		_, size = utf8.DecodeRuneInString(rest[end:])
		word, rest = word+rest[:end], rest[end+size:]
		if !strings.HasPrefix(rest, `"`) {
			return word, rest, false
		}
		word += `"`
	}
}
