package policyfile_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// repeated returns a policy whose list has an item and n-1 aliases of it.
func repeated(list, item string, n int) string {
	return "name: a\n" + list + ": [&r " + item + strings.Repeat(",*r", n-1) + "]"
}

// unknownFields returns an object with n different fields.
func unknownFields(n int) string {
	var fields []string
	for i := range n {
		fields = append(fields, fmt.Sprintf("k%d: 1", i))
	}
	return "{" + strings.Join(fields, ",") + "}"
}

func TestCostlyRulesAreRejectedWithShortErrorAndLittleMemory(t *testing.T) {
	doubled := "a0: &a0 [x]\n"
	for i := range 60 {
		doubled += fmt.Sprintf("a%d: &a%d [*a%d, *a%d]\n", i+1, i+1, i, i)
	}
	deep := strings.Repeat("[", 999) + strings.Repeat("]", 998)
	longRule := "{ioc: " + strings.Repeat("x", 2000) + ", set: low}"
	for name, test := range map[string]struct{ text, want string }{
		"aliases of an invalid rule": {repeated("severity", unknownFields(1500), 1500), "too many names and values"},
		"few such aliases":           {repeated("severity", unknownFields(90), 90), "only the first 20 errors"},
		"aliases of a valid rule":    {repeated("severity", "{title: a, set: low}", 1500), "use at most 500 rules"},
		"aliases of a long rule":     {repeated("severity", longRule, 500), "too much text: use at most 262144 bytes"},
		"rules with missing fields":  {repeated("mute", "{}", 500), "only the first 20 errors"},
		"aliases of aliases":         {doubled, "an alias (*name) counts as all that it repeats"},
		"alias inside itself":        {"name: &a [*a]", "nested too deeply in line 1: use at most 16 levels"},
		"deep lists":                 {"name: " + strings.Repeat("[", 9000) + strings.Repeat("]", 9000), "too deeply"},
		"many values":                {"name: [" + strings.Repeat("a,", 25_000) + "]", "use at most 20000"},
		"one large list":             {"[" + strings.Repeat("a,", 130_000) + "]", "use at most 30000"},
		"large second document":      {"name: a\n---\n[" + strings.Repeat("a,", 130_000) + "]", "use at most 30000"},
		"many deep lists":            {strings.Repeat(deep, 130), "at most 30000"},
		"many lines":                 {strings.Repeat("-\n", 130_000), "use at most 20000"},
		"two documents":              {"name: a\n---\n" + strings.Repeat("-\n", 130_000), "more than one document"},
		"long name with many values": {"? " + strings.Repeat("k", 100_000) + "\n: " + unknownFields(5000), "is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := policyfile.ReadRules([]byte(test.text))
			runtime.ReadMemStats(&after)
			if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), test.want) || len(err.Error()) > 4000 {
				t.Errorf("got %.300v, want a short error with %q", err, test.want)
			}
			if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 100 {
				t.Errorf("allocated %d MiB", allocated)
			}
		})
	}
}

func TestPolicyWithMostRulesMayUseAliases(t *testing.T) {
	const pattern = "source: a, title: b, asset: c, ioc: d"
	text := repeated("severity", "{"+pattern+", set: low}", 500) +
		"\nmute: [&m {" + pattern + ", reason: scan, until: 2027-01-01}" + strings.Repeat(",*m", 499) + "]"
	if p, err := policyfile.ReadRules([]byte(text)); err != nil || len(p.Severity) != 500 || len(p.Mute) != 500 {
		t.Errorf("got %d severity rules and %d mute rules, %v", len(p.Severity), len(p.Mute), err)
	}
}
