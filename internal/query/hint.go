package query

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// habits are notations of other query languages. In a query, they are ordinary text.
var habits = []struct {
	word    *regexp.Regexp
	isWhole bool // the notation is a term of its own, and never the value of a field
	advice  string
}{
	{regexp.MustCompile(`(?i)^or$`), true, "For alternatives, use a comma: nanocore,checksum"},
	{regexp.MustCompile(`\|`), false, "For alternatives, use a comma: nanocore,checksum"},
	{regexp.MustCompile(`(?i)^(and$|&&?$|\+\pL)`), true, "All terms must hold, so a space is enough"},
	{regexp.MustCompile(`(?i)^(not$|!)`), false, "To exclude a term, put a minus sign before it: -checksum"},
	{regexp.MustCompile(`^(\([^)]*|[^(]*\)|\(.*\))$`), false, "Queries have no parentheses: severity:high,critical"},
	{regexp.MustCompile(`^'|'$`), false, `For a phrase, use double quotes: "pass the hash"`},
	{regexp.MustCompile(`^%\pL|\pL%$|^[^/=]*\?[^=]*$|^\^`), false, "The only wildcard is *: nano*"},
	{regexp.MustCompile(`(?i)^(` + strings.Join(fieldNames(), "|") + `)?(!?=|[<>])`), true,
		"A colon follows the name of a field: severity:>=high"},
}

func fieldNames() (names []string) {
	for _, s := range specs {
		names = append(names, string(s.Field))
	}
	return names
}

// Hints returns sentences about the terms that were probably meant differently. A word in quotes gets none.
func (q Query) Hints() (all []string) {
	for i, t := range q {
		if hint := cmp.Or(t.hint(), t.contradiction(q[:i])); hint != "" && !slices.Contains(all, hint) {
			all = append(all, hint)
		}
	}
	return all
}

// HintsOf returns the hints for a text, or none if it is no valid query.
func HintsOf(text string) []string {
	q, _ := Parse(text, time.Now(), Me) // the request itself reports an error
	return q.Hints()
}

func (t Term) hint() string {
	for _, token := range scan(t.Text) {
		for _, w := range token.words {
			if w.isQuoted || w.operator != "" {
				continue
			}
			isDomain := strings.HasPrefix(w.text, "*.") && len(t.Questions) > 0
			if t.IsLiteral && w.hasWildcard() && !t.AnyValue && !isDomain {
				return "In " + t.Text + ", * is an ordinary character. For a wildcard, begin the query with wildcards:on"
			}
			for _, h := range habits {
				if h.word.MatchString(w.text) && (t.Field == Word || !h.isWhole) {
					return quote(w.text) + " is searched as text. " + h.advice
				}
			}
		}
	}
	return ""
}

// contradiction returns a hint if the term and an earlier one ask for different values of a field that has only one.
func (t Term) contradiction(earlier Query) string {
	for _, e := range earlier.Of(t.Field) {
		if t.namesValues() && e.namesValues() && !slices.ContainsFunc(t.Values, e.HasName) {
			return "No alert has both " + e.Text + " and " + t.Text + ". For alternatives, use a comma: " +
				string(t.Field) + ":" + strings.Join(slices.Concat(e.Values, t.Values), ",")
		}
	}
	return ""
}

// namesValues reports whether the term lists single values of a field of which an alert has one.
func (t Term) namesValues() bool {
	isGroup := func(v string) bool {
		return t.Field == Status && !federation.AlertStatus(v).Valid() || strings.Contains(v, ":") ||
			v == federation.OriginPeers || v == federation.OriginLocal
	}
	return !t.Not && len(t.Patterns) == 0 && !slices.ContainsFunc(t.Values, isGroup) &&
		slices.Contains([]Field{Severity, Status, Source, Origin, TLP}, t.Field)
}
