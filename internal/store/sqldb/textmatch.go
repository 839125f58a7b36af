package sqldb

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/uptrace/bun"
	bundialect "github.com/uptrace/bun/dialect"
	"github.com/uptrace/bun/schema"
)

// The function lower of SQL cannot make a comparison ignore case: it changes only ASCII letters in SQLite, and depends
// on the locale in PostgreSQL. The conditions in this file use a pattern that lists all forms of each letter.

// ContainsText returns the condition that a column contains a text. Upper and lower case are equal.
func ContainsText(q *bun.SelectQuery, column, text string) schema.QueryWithArgs {
	if q.Dialect().Name() == bundialect.PG {
		return bun.SafeQuery("? ~ ?", bun.Ident(column), regexpOf(text))
	}
	return bun.SafeQuery("? GLOB ?", bun.Ident(column), "*"+globOf(text)+"*")
}

// ContainsWord is [ContainsText] for a scan of many rows. For a text in ASCII it uses LIKE, which is several times as
// fast, but does not treat İ as i.
func ContainsWord(q *bun.SelectQuery, column, text string) schema.QueryWithArgs {
	return Like(q, column, "", text, "")
}

// Like returns the condition that a column consists of the parts with any texts between them. See [ContainsWord].
func Like(q *bun.SelectQuery, column string, parts ...string) schema.QueryWithArgs {
	isPostgres, text := q.Dialect().Name() == bundialect.PG, strings.Join(parts, "\x00")
	with := func(pattern, wildcard string) string { return strings.ReplaceAll(pattern, "\x00", wildcard) }
	switch isASCII := !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }); {
	case !isASCII && isPostgres:
		return bun.SafeQuery("? ~ ?", bun.Ident(column), "^"+with(regexpOf(text), ".*")+"$")
	case !isASCII:
		return bun.SafeQuery("? GLOB ?", bun.Ident(column), with(globOf(text), "*"))
	}
	pattern := with(likeEscaper.Replace(strings.ToLower(text)), "%")
	if isPostgres {
		return bun.SafeQuery(`lower(? COLLATE "C") LIKE ? ESCAPE '!'`, bun.Ident(column), pattern)
	}
	return bun.SafeQuery(`? LIKE ? ESCAPE '!'`, bun.Ident(column), pattern)
}

var likeEscaper = strings.NewReplacer("!", "!!", "%", "!%", "_", "!_")

// EqualsText returns the condition that a column is a text. Upper and lower case are equal.
func EqualsText(q *bun.SelectQuery, column, text string) schema.QueryWithArgs {
	if q.Dialect().Name() == bundialect.PG {
		return bun.SafeQuery("? ~ ?", bun.Ident(column), "^"+regexpOf(text)+"$")
	}
	return bun.SafeQuery("? GLOB ?", bun.Ident(column), globOf(text))
}

// regexpOf returns the regular expression of PostgreSQL that matches a text in any case. It has alternatives instead of
// character classes, which would not work in a database with the encoding SQL_ASCII.
func regexpOf(text string) string {
	var b strings.Builder
	for _, r := range text {
		if forms := caseForms(r); len(forms) > 1 {
			b.WriteString("(?:" + strings.Join(forms, "|") + ")")
		} else {
			b.WriteString(regexp.QuoteMeta(string(r)))
		}
	}
	return b.String()
}

// globOf returns the GLOB pattern of SQLite that matches a text in any case.
func globOf(text string) string {
	var b strings.Builder
	for _, r := range text {
		if forms := caseForms(r); len(forms) > 1 || strings.ContainsRune("*?[", r) {
			b.WriteString("[" + strings.Join(forms, "") + "]")
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// caseForms returns a character in lower case, followed by its other cases.
func caseForms(r rune) []string {
	lower := unicode.ToLower(r)
	forms := []string{string(lower)}
	for other := unicode.SimpleFold(lower); other != lower; other = unicode.SimpleFold(other) {
		forms = append(forms, string(other))
	}
	if lower == 'i' {
		forms = append(forms, "İ") // ToLower changes it to i, but SimpleFold omits it
	}
	return forms
}
