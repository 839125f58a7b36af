package query

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// resultPrefix precedes the name in a term of [Result].
const resultPrefix = string(Result) + "."

// ResultField returns the name before the colon of a term about the field of an own function.
func ResultField(name string) Field { return Field(resultPrefix + name) }

// NeedsResults reports whether a result of an own function can change whether an alert matches.
func (q Query) NeedsResults() bool { return len(q.Of(Result, Verdict, Function)) > 0 }

// isResultField reports whether the text before a colon is meant as field.NAME. The name may be invalid. isValue says
// that the whole term is also a value, such as field.example.org:443.
func isResultField(text string, isValue bool) bool {
	name, ok := strings.CutPrefix(text, resultPrefix)
	return ok && (federation.IsFieldName(name) ||
		!isValue && !strings.ContainsFunc(name, endsWord) && !strings.ContainsFunc(name, isQuote))
}

// addResult adds a word to a term of [Result].
func (t *Term) addResult(w word) {
	if w.text == wildcard && !w.isQuoted {
		t.AnyValue = true
	} else {
		t.Values = append(t.Values, strings.ToLower(w.text))
	}
}

// verdicts returns the levels that compare with level as the operator says. A worse level is greater.
func verdicts(operator string, level federation.VerdictLevel) (all []string) {
	levels := federation.VerdictLevels()
	for i, other := range levels {
		if compares(operator, i-slices.Index(levels, level)) {
			all = append(all, string(other))
		}
	}
	return all
}
