package query_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/query"
)

func TestNotationsOfOtherLanguagesGetHints(t *testing.T) {
	for text, want := range map[string]string{
		"nanocore or checksum": "use a comma", "a || b": "use a comma", "source:a|b": "use a comma", "a and b": "a space",
		"not beacon": "minus", "!beacon": "minus", "(a b)": "parentheses", "'a b'": "double quotes", "nano%": "wildcard",
		"ws-0?": "wildcard", "severity=high": "colon", "severity >= high": "colon",
		"severity:high severity:low": "severity:high,low", query.Stored("title:nano*"): "wildcards:on",
		`"or"`: "", "nano*": "", "https://a.example/?b=c": "", "100%": "", "status:open status:new": "", "a[.]example": "",
		"severity:>=high severity:high": "", query.Stored("ioc:*.bad.example field.team:*"): "",
		query.Stored("wildcards:on nano*"): "", "title:or": "", "title:a,title:b": "only once", "10.0.0.x": "wildcard",
	} {
		if got := strings.Join(query.HintsOf(text), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestStoredQueryHasWildcardsOnlyOnRequest(t *testing.T) {
	for text, want := range map[string]bool{"source:suri*": false, "wildcards:on source:suri*": true} {
		q, err := query.ParseStored(text, time.Now())
		if err != nil || q.Of(query.Source)[0].HasName("suricata") != want {
			t.Errorf("%s: got %+v, %v", text, q, err)
		}
	}
}

func TestAnyTextInFiltersSpellsValidQuery(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"a", " ", "*", `"`, "„", ",", "-", "=", ">", ":", "OR", "severity", "10.0.0.1", "[.]", "\\", "/8", "ä", "field.",
		"abcd::1",
	})
	rapid.Check(t, func(t *rapid.T) {
		for range 50 {
			text := strings.Join(rapid.SliceOfN(pieces, 1, 5).Draw(t, "text"), "")
			f := query.Filter{Text: text, Source: text, IOC: text}
			q, err := query.Parse(f.String(), time.Now(), "")
			if err != nil || len(q.Of(query.Word, query.Source, query.Value)) != len(q) ||
				slices.ContainsFunc(q, func(t query.Term) bool { return t.Not }) || !q.Of(query.Source)[0].HasName(text) {
				t.Fatalf("%q is spelled %s: %v", text, f, err)
			}
		}
	})
}

func TestTermsInFilterForTextGetHint(t *testing.T) {
	for text, want := range map[string]int{"trojan -scan": 1, "severity:high": 1, "a,b": 0, `C:\x ws-1`: 0} {
		if got := (query.Filter{Text: text}).Hints(); len(got) != want {
			t.Errorf("%s: got %q", text, got)
		}
	}
}
