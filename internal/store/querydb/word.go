package querydb

import (
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/worddb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// shortID is the length of the end of an ID that people see.
const shortID = 8

// like returns for each pattern the condition that it matches a column.
func (p *plan) like(column string, patterns []query.Pattern) (all []sqldb.Condition) {
	for _, pattern := range patterns {
		all = append(all, sqldb.Like(p.tx.NewSelect(), column, pattern...))
	}
	return all
}

// anywhere returns the patterns for the texts that contain one of the words or patterns.
func anywhere(words []string, patterns []query.Pattern) (all []query.Pattern) {
	for _, word := range words {
		all = append(all, query.Pattern{word}.Anywhere())
	}
	for _, pattern := range patterns {
		all = append(all, pattern.Anywhere())
	}
	return all
}

func (p *plan) hasTitle(t query.Term) sqldb.Condition {
	if t.Exact {
		return sqldb.In("a.title", t.Values)
	}
	return sqldb.Or(append(p.like("a.title", anywhere(t.Values, t.Patterns)), p.hasUnicodeTitle(t)...)...)
}

// hasUnicodeTitle returns conditions for the titles in which LIKE misses a word, because it does not read İ as i.
func (p *plan) hasUnicodeTitle(t query.Term) (all []sqldb.Condition) {
	for _, word := range t.Values {
		if !t.IsLiteral && strings.ContainsAny(word, "iI") {
			all = append(all, bun.SafeQuery("a.title LIKE '%İ%' AND ?", sqldb.ContainsText(p.tx.NewSelect(), "a.title", word)))
		}
	}
	return all
}

// hasWord selects the alerts that contain one of the words in a text, a value or a note.
func (p *plan) hasWord(ctx context.Context, t query.Term) (condition, error) {
	words := slices.Clone(t.Values)
	for _, q := range t.Questions {
		words = append(words, q.Value) // without its defanging
	}
	words = sqldb.Distinct(words)
	patterns, texts := anywhere(words, t.Patterns), p.hasUnicodeTitle(t)
	for _, column := range worddb.TextColumns() {
		for i, c := range p.like(column, patterns) {
			if i < len(words) && !t.IsLiteral {
				c = p.wholeAddress(c, column, words[i])
			}
			texts = append(texts, c)
		}
	}
	noted, costOfNotes, err := p.hasNote(ctx, patterns)
	if err != nil {
		return nil, err
	}
	w := word{
		filter: len(p.filters), not: t.Not, patterns: patterns, inText: new(sqldb.Or(texts...)), others: []condition{noted},
		inMark: sqldb.Or(p.like("m.value", inValues(words, t.Patterns))...), matchesMark: p.matching(t.Questions),
	}
	if ids := slices.DeleteFunc(words, func(w string) bool {
		return !uuids.IsValid(w) && (len(w) != shortID || !shortid.IsEnd(w))
	}); len(ids) > 0 {
		c, err := p.hasID(ctx, t, ids)
		if err != nil {
			return nil, err
		}
		w.others = append(w.others, c)
	}
	if costOfNotes == few {
		p.words = append(p.words, w)
	}
	hasMark := p.hasCommonMark(sqldb.Or(w.inMark, w.matchesMark))
	return anyOf(append([]condition{fixed(*w.inText), hasMark}, w.others...)), nil
}

// wholeAddress narrows the condition that a column contains a word. No digit may be next to an IPv4 address.
func (p *plan) wholeAddress(contains sqldb.Condition, column, word string) sqldb.Condition {
	switch address, err := netip.ParseAddr(word); {
	case err != nil || !address.Is4():
		return contains
	case p.tx.Dialect().Name() == dialect.PG:
		return bun.SafeQuery("? AND ' ' || ? || ' ' ~ ?", contains, bun.Ident(column), `\D`+regexp.QuoteMeta(word)+`\D`)
	}
	return bun.SafeQuery("? AND ' ' || ? || ' ' GLOB ?", contains, bun.Ident(column), "*[^0-9]"+word+"[^0-9]*")
}

// startOfAddress matches the first numbers of an IPv4 address.
var startOfAddress = regexp.MustCompile(`^\d+\.[\d.]*$`)

// inValues returns the patterns with which words search values. An address is not found within another one: 10.9.0.1
// does not find 10.9.0.12, and 10.9.* does not find 110.9.0.1.
func inValues(words []string, patterns []query.Pattern) []query.Pattern {
	all := anywhere(slices.DeleteFunc(slices.Clone(words), func(word string) bool {
		kind, _, _ := federation.ReadIndicator("", word)
		return kind == string(federation.IP)
	}), nil)
	for _, pattern := range patterns {
		if startOfAddress.MatchString(pattern[0]) {
			all, pattern = append(all, pattern), append(query.Pattern{"//" + pattern[0]}, pattern[1:]...) // or in a URL
		}
		all = append(all, pattern.Anywhere())
	}
	return all
}

// hasNote selects the alerts with a note that matches one of the patterns.
func (p *plan) hasNote(ctx context.Context, patterns []query.Pattern) (condition, cost, error) {
	inJSON := make([]query.Pattern, len(patterns))
	for i, pattern := range patterns {
		for _, text := range pattern {
			encoded, err := federation.Marshal(text)
			if err != nil {
				return nil, 0, err
			}
			inJSON[i] = append(inJSON[i], string(encoded[1:len(encoded)-1]))
		}
	}
	// The text follows the name of the field: {"text":"…"}. The test of the whole body saves most notes the subquery.
	return p.hasEntry(ctx, bun.SafeQuery(
		"sl.kind = ? AND ? AND EXISTS (SELECT 1 FROM (SELECT substr(sl.body, 10) AS text) AS note WHERE ?)",
		federation.EntryNote, sqldb.Or(p.like("sl.body", inJSON)...), sqldb.Or(p.like("note.text", inJSON)...)))
}
