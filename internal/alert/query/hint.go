package query

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// habits are notations of other query languages. In a query, they are ordinary text.
var habits = []struct {
	word    *regexp.Regexp
	isWhole bool // the notation is a term of its own, and never the value of a field
	advice  string
}{
	{regexp.MustCompile(`(?i)^or$`), true, "For alternatives, use a comma, as in trojan,beacon"},
	{regexp.MustCompile(`\|`), false, "For alternatives, use a comma, as in trojan,beacon"},
	{regexp.MustCompile(`(?i)^(and$|&&?$|\+\pL)`), true, "All terms must hold, so a space is enough"},
	{regexp.MustCompile(`(?i)^(not$|!)`), false, "To exclude a term, put a minus sign before it, as in -scan"},
	{regexp.MustCompile(`^(\([^)]*|[^(]*\)|\(.*\))$`), false, "Queries have no parentheses: severity:high,critical"},
	{regexp.MustCompile(`^'|'$`), false, `For a phrase, use double quotes: "pass the hash"`},
	{regexp.MustCompile(`^%\pL|\pL%$|^[^/=]*\?[^=]*$|^\^|^(\d+\.)+[xX]\b`), false, "The only wildcard is *"},
	{regexp.MustCompile(`(?i)^(` + strings.Join(fieldNames(), "|") + `):`), false,
		"Name the field only once, as in title:trojan,beacon"},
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

// Hints returns the hints for the query of the filters, and for terms in the filter that takes only words.
func (f Filter) Hints() []string {
	all := HintsOf(f.String())
	for _, t := range scan(f.Text) {
		if t.not || fieldNamed(t.field) != nil {
			return append(all, quote(t.text)+" is searched as text. For fields and minus signs, use --query, or query in the API")
		}
	}
	return all
}

// HintsForNoMatch returns sentences about terms that are often right, but can be the reason why nothing matches.
func (q Query) HintsForNoMatch() (all []string) {
	for _, t := range q {
		_, value, _ := strings.Cut(t.Text, ":")
		_, isAge := period.Parse(strings.TrimLeft(value, "<="), maxAge)
		switch {
		case t.Not:
		case t.Field == IOC || t.Field == Asset:
			all = append(all, "A value can be an IOC in one alert and an asset in another. value:"+value+" finds both")
		case t.Field == Owner && slices.ContainsFunc([]string{"unassigned", "nobody", "null", "-"}, t.HasName):
			all = append(all, "For alerts without an owner, use owner:none")
		case len(t.Spans) > 0 && isAge && value[0] == '<':
			all = append(all, t.Text+" means longer ago. For recent alerts, use "+strings.Replace(t.Text, "<", ">", 1))
		case t.Field != Word && t.Field != Title || t.IsLiteral:
		case len(t.Patterns) == 0 && strings.Contains(t.Text, wildcard):
			all = append(all, "In quotes, * is an ordinary character")
		case dotStar.MatchString(t.Text):
			all = append(all, "In "+t.Text+", the dot is an ordinary character. * alone stands for any text")
		}
	}
	return all
}

var dotStar = regexp.MustCompile(`(^|\D)\.\*`)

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
