// Package matchtest draws values and questions that often match each other, for property tests.
package matchtest

import (
	"strings"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var (
	hosts = []string{
		"bad.example", "a.bad.example", "notbad.example", "BAD.example.", "*.bad.example", "bad.example.org", "example",
		"co.uk", "x.co.uk", "münchen.example", "xn--mnchen-3ya.example", "ws-1", "WS-12", "ws-1.corp.example", "straße",
		"STRASSE", "203.0.113.9", "203.0.113.90", "203.0.114.9", "203.0.113.255", "[2001:db8::1]", "2001:db8:0:1::1",
		"::ffff:203.0.113.9", "dropper.exe", "not.dropper.exe", "setup.py", strings.Repeat("a", 30) + ".bad.example",
		"T1059", "T1059.001", "10", "10.9.0.1", "bad\u200b.example",
	}
	befores = []string{"", "", "", "", "http://", "https://", "ftp://u@", "eve@", `C:\Users\`, "/tmp/", `HKLM\`,
		`HKEY_LOCAL_MACHINE\`}
	afters = []string{"", "", "", "", ":443", ":8080", "/", "/a", "/ab", "/a?x=1", "/a?x=2#f", ":443/a", "/24", "/16",
		"/64", " x", "/" + strings.Repeat("é", 200)}
)

// Value returns a text that an alert can contain.
func Value() *rapid.Generator[string] {
	return rapid.Custom(func(t *rapid.T) string {
		return rapid.SampledFrom(befores).Draw(t, "before") + rapid.SampledFrom(hosts).Draw(t, "host") +
			rapid.SampledFrom(afters).Draw(t, "after")
	})
}

// Question returns the question of a search or an indicator.
func Question() *rapid.Generator[match.Question] {
	return rapid.Custom(func(t *rapid.T) match.Question {
		kind, value, err := federation.ReadValue("", Value().Draw(t, "text"))
		if err != nil {
			t.Skip("no valid question")
		}
		if rapid.Bool().Draw(t, "indicator") {
			return match.Indicator(kind, value)
		}
		return match.Search(federation.IndicatorTerm(kind, value), rapid.IntRange(0, 4).Draw(t, "exact") == 4)
	})
}
