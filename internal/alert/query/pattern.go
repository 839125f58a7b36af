package query

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/kit/defang"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// wildcard stands for any text, unless it is in quotes or follows an operator.
const wildcard = "*"

// Pattern contains the texts before, between and after the wildcards of a word. A word without one has a single text.
type Pattern []string

// Anywhere returns the pattern for the texts that contain a match of p.
func (p Pattern) Anywhere() Pattern {
	inner := slices.DeleteFunc(slices.Clone(p), func(text string) bool { return text == "" })
	return slices.Concat(Pattern{""}, inner, Pattern{""})
}

// Matches reports whether the pattern matches the whole text. Case is ignored.
func (p Pattern) Matches(text string) bool {
	rest, ok := strings.CutPrefix(strings.ToLower(text), strings.ToLower(p[0]))
	if len(p) == 1 {
		return ok && rest == ""
	}
	for i := 1; ok && i < len(p)-1; i++ {
		_, rest, ok = strings.Cut(rest, strings.ToLower(p[i]))
	}
	return ok && strings.HasSuffix(rest, strings.ToLower(p[len(p)-1]))
}

// Like is [Is] for a text in which * is a wildcard. A pattern cannot have quotes, so each character that would need
// them becomes a wildcard too.
func Like(field Field, pattern string) string {
	if !strings.Contains(pattern, wildcard) {
		return Is(field, pattern)
	}
	return string(field) + ":" + strings.Map(func(r rune) rune {
		if endsWord(r) || isQuote(r) || strings.ContainsRune("=<>", r) {
			return '*'
		}
		return r
	}, pattern)
}

func (w word) hasWildcard() bool {
	return !w.isQuoted && w.operator == "" && strings.Contains(w.text, wildcard)
}

// addPattern adds a word with a wildcard to the term. If the field has no patterns, it returns what is allowed.
func (t *Term) addPattern(w word) (allowed string) {
	switch t.Field { //nolint:exhaustive // the other fields have no patterns
	case Word, Value, IOC, Asset, Technique:
		if term, err := federation.ParseSearchTerm(w.text); err == nil { // *.bad.example includes bad.example
			t.Questions = append(t.Questions, match.Search(term, false))
		}
		if plain := defang.Undo(w.text); plain != w.text {
			t.Patterns = append(t.Patterns, strings.Split(plain, wildcard))
		}
	case Result:
		t.AnyValue = t.AnyValue || w.text == wildcard
	case Title, Source:
	case Owner:
		return "a whole name, or -owner:none for any owner"
	case Origin:
		return "local, peers or the ID of a site, without *"
	default:
		return "a value without *"
	}
	t.Patterns = append(t.Patterns, strings.Split(w.text, wildcard))
	return ""
}

// HasName reports whether the name of a source is one of the values or patterns of the term. Case is ignored.
func (t Term) HasName(name string) bool {
	return slices.ContainsFunc(t.Values, func(v string) bool { return strings.EqualFold(v, name) }) ||
		slices.ContainsFunc(t.Patterns, func(p Pattern) bool { return p.Matches(name) })
}
