package stix_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestEveryTypeReturnsFromItsPattern(t *testing.T) {
	for _, kind := range stix.Types() {
		for _, value := range []string{`it's a \ "value"`, "2001:db8::1", "203.0.113.7"} {
			o := stix.ObjectOf(federation.Indicator{Type: kind, Value: value, TLP: federation.TLPAmberStrict, Until: time.Now()})
			terms, ok := stix.ParsePattern(o.Pattern)
			if !ok || len(terms) != 1 || string(terms[0].Type) != kind || terms[0].Value != value || o.TLP() != federation.TLPAmberStrict {
				t.Errorf("%s %q: pattern %s, terms %+v, label %s", kind, value, o.Pattern, terms, o.TLP())
			}
		}
	}
}

func TestOnlyListsOfValuesAreReadFromPatterns(t *testing.T) {
	for pattern, want := range map[string]int{
		"[ipv4-addr:value = '203.0.113.7']":                                       1,
		"[domain-name:value='a.example' OR domain-name:value='b.example']":        2,
		"([url:value = 'http://a.example/'] OR [url:value = 'http://b.example'])": 2,
		"[file:name = 'a' AND file:size = 5]":                                     0,
		"[domain-name:value = 'a'] FOLLOWEDBY [domain-name:value = 'b']":          0,
		"[ipv4-addr:value != '203.0.113.7']":                                      0,
		"":                                                                        0,
	} {
		terms, ok := stix.ParsePattern(pattern)
		if ok != (want > 0) || ok && len(terms) != want {
			t.Errorf("%s: %+v, %t, want %d values", pattern, terms, ok, want)
		}
	}
}
