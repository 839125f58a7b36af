// Package query reads the text with which people and programs select alerts:
//
//	severity:>=high source:wazuh asset:10.9.0.0/16 -status:resolved owner:me seen:>7d "pass the hash"
//
// All terms must hold. A comma separates alternatives, and a minus sign negates a term. See docs/use/search.md.
package query

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of a query.
const (
	MaxLength = 4000 // characters
	MaxValues = 150  // in all terms together
)

// Query is a list of terms that must all hold.
type Query []Term

// Term is one condition. It holds if one of its values does.
type Term struct {
	Text  string // as it was written
	Field Field
	Not   bool
	// Values are the words of the term in the form in which alerts contain them. A comparison of severities is replaced
	// by the severities that it includes.
	Values []string
	// Name and AnyValue are for [Result]: the name of the field, and whether the term holds for each of its values.
	Name     string
	AnyValue bool
	// Me is the value for which owner:me stands. Unlike a name, it excludes namesakes at other sites.
	Me string
	// Exact is set if a title must be equal to the word, or if a source does not stand for that sensor at peers.
	Exact bool
	// Patterns are the words with a wildcard. They are not in Values.
	Patterns []Pattern
	// IsLiteral is set if the term has the meaning that it had in version 0.3.0: see [ParseStored].
	IsLiteral bool
	// Questions are set for the fields that match values. For [Word], they are the readings of the words as values.
	Questions []match.Question
	// Spans are set for the fields of times.
	Spans []Span
}

// Span is the time from From to just before Until. A zero time is no limit.
type Span struct{ From, Until time.Time }

// Parse reads a query. Ages count back from now, and me is the name of the person who asks, or empty. The error names
// each invalid term, its position and what is allowed.
func Parse(text string, now time.Time, me string) (Query, error) { return parse(text, now, me, false) }

// ParseStored reads the query of a notification target or a function. Such a query decides what leaves the site, so an
// upgrade must not widen it: * is an ordinary character unless it follows the term wildcards:on.
func ParseStored(text string, now time.Time) (Query, error) { return parse(text, now, "", true) }

// Stored returns the text that means to [Parse] what the given text means to [ParseStored], as far as * is concerned.
func Stored(text string) string {
	if !strings.Contains(text, wildcard) {
		return text
	}
	return Is(Wildcards, off) + " " + text
}

func parse(text string, now time.Time, me string, isLiteral bool) (Query, error) {
	var wrong fault.Fields
	const invalid = "the query is not valid"
	if !utf8.ValidString(text) || strings.ContainsRune(text, 0) || utf8.RuneCountInString(text) > MaxLength {
		wrong.Add("query", text, "at most "+strconv.Itoa(MaxLength)+" characters, in UTF-8 and without U+0000")
		return nil, wrong.Err(invalid)
	}
	var q Query
	values := 0
	for _, t := range scan(text) {
		term, allowed := t.term(now, me, isLiteral)
		if values += len(t.words); allowed == "" && values > MaxValues {
			allowed = "at most " + strconv.Itoa(MaxValues) + " values in a query"
		}
		if allowed != "" {
			wrong.Add("query", t.text, allowed+" (at character "+strconv.Itoa(t.position)+")")
			return nil, wrong.Err(invalid)
		}
		if term.Field == Wildcards {
			isLiteral = term.Values[0] == off
		}
		q = append(q, term)
	}
	return q, nil
}

// String returns the text of the query.
func (q Query) String() string {
	texts := make([]string, len(q))
	for i, t := range q {
		texts[i] = t.Text
	}
	return strings.Join(texts, " ")
}

// Of returns the terms of the given fields.
func (q Query) Of(fields ...Field) Query {
	return slices.DeleteFunc(slices.Clone(q), func(t Term) bool { return !slices.Contains(fields, t.Field) })
}

// Without returns the terms of all other fields.
func (q Query) Without(field Field) Query {
	return slices.DeleteFunc(slices.Clone(q), func(t Term) bool { return t.Field == field })
}

// Mentions reports whether a term of the field has the value, negated or not.
func (q Query) Mentions(field Field, value string) bool {
	return slices.ContainsFunc(q.Of(field), func(t Term) bool { return slices.Contains(t.Values, value) })
}

// Searches reports whether the query looks for a text or a value, instead of only filtering.
func (q Query) Searches() bool {
	return slices.ContainsFunc(q.Of(Word, Value, IOC, Asset, Technique, ID), func(t Term) bool { return !t.Not })
}

// Is returns the term that a field has a value.
func Is(field Field, value string) string {
	if field == Word {
		return quote(value)
	}
	return string(field) + ":" + quoteIfNeeded(value)
}

// Equals returns the term that a title or a value is equal to a text.
func Equals(field Field, value string) string { return string(field) + ":=" + quoteIfNeeded(value) }

func quoteIfNeeded(value string) string {
	if value == "" || strings.Contains(value, wildcard) || strings.ContainsAny(value[:1], "=<>") ||
		strings.ContainsFunc(value, endsWord) || strings.ContainsFunc(value, isQuote) {
		return quote(value)
	}
	return value
}

func quote(value string) string { return `"` + strings.ReplaceAll(value, `"`, `""`) + `"` }
