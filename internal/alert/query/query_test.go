package query

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/fault"
)

var now = time.Date(2026, 3, 8, 12, 0, 0, 0, time.UTC)

func describe(q Query) string {
	var all []string
	for _, t := range q {
		text := fmt.Sprintf("%s%q", t.Field, t.Values)
		if t.Field == Result {
			text = fmt.Sprintf("%s%q%t", t.Name, t.Values, t.AnyValue)
		}
		for _, s := range t.Spans {
			text = fmt.Sprintf("%s[%s %s]", t.Field, s.From.Format("06-01-02"), s.Until.Format("06-01-02"))
		}
		if t.Not {
			text = "-" + text
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestParseReadsTerms(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "",
		"severity:>=high -Status:RESOLVED": `severity["critical" "high"] -status["resolved"]`,
		"severity:<low,critical":           `severity["info" "critical"]`,
		"severity:high, low a":             `severity["high" "low"] ["a"]`,
		`"pass the hash" -“a, b”`:          `["pass the hash"] -["a, b"]`,
		`title:"say ""hi""",x`:             `title["say \"hi\"" "x"]`,
		"owner:me,none tlp:TLP:RED":        `owner["Ana" "none"] tlp["red"]`,
		`http://a.example/x C:\x 2001:db8::1 dead:beef::1 a.example:443 -`: `["http://a.example/x"] ["C:\\x"] ` +
			`["2001:db8::1"] ["dead:beef::1"] ["a.example:443"] ["-"]`,
		"seen:>7d seen:7d received:<2d":                    "seen[26-03-01 01-01-01] seen[26-03-01 01-01-01] received[01-01-01 26-03-06]",
		"updated:2026-03-01":                               "updated[26-03-01 26-03-02]",
		"updated:>2026-03-01":                              "updated[26-03-02 01-01-01]",
		"source:a, status:open, -b":                        `source["a"] status["open"] -["b"]`,
		`Field.Team:Finance,"A b" -field.t2:* field.x:"*"`: `team["finance" "a b"]false -t2[]true x["*"]false`,
		"field.port:443 field.example.org:443 field.x a:b": `port["443"]false ["field.example.org:443"] ["field.x"] ["a:b"]`,
		"verdict:>=Suspicious -verdict:safe":               `verdict["suspicious" "malicious"] -verdict["safe"]`,
		"asset:=1.2.3":                                     `asset["1.2.3"]`,
	} {
		q, err := Parse(text, now, "Ana")
		if got := describe(q); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", text, got, err, want)
		}
	}
}

func TestErrorNamesTermPositionAndWhatIsAllowed(t *testing.T) {
	for text, want := range map[string][2]string{
		"a sevrity:high":    {"sevrity:high", "severity, status, source"},
		"ä  severity:hgh b": {"severity:hgh", "medium, low, info (at character 4)"},
		"status: open":      {"status:", "without a space"},
		`a "b c`:            {`"b c`, "closing quote"},
		"ioc:203.0.113":     {"ioc:203.0.113", "network"},
		"seen:yesterday":    {"seen:yesterday", ">7d"},
		"source:>a":         {"source:>a", "without >"},
		"owner:me":          {"owner:me", "who you are"},
		"verdict:bad":       {"verdict:bad", "info, safe, suspicious, malicious"},
		"field:team":        {"field:team", "field.NAME"},
		"field.my-team:a":   {"field.my-team:a", "a small letter"},
		"field.score:>5":    {"field.score:>5", "without >"},
		"a OR b":            {"OR", "a,b"},
	} {
		_, err := Parse(text, now, "")
		if err == nil {
			t.Errorf("%s: no error", text)
		} else if f := fault.Of(err).Fields[0]; f.Value != want[0] || !strings.Contains(f.Allowed, want[1]) {
			t.Errorf("%s: got %+v, want %q", text, f, want)
		}
	}
}

func TestWrittenTermIsReadAsItsValue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		value := rapid.StringOfN(rapid.RuneFrom([]rune(`a ,"“”=<-:\é*`)), 1, 8, -1).Draw(t, "value")
		text := strings.Join([]string{Is(Word, value), Is(Source, value), Equals(Title, value), Is(ResultField("a"), value)}, " ")
		q, err := Parse(text, now, "")
		if err != nil || len(q) != 4 || q.String() != text ||
			slices.ContainsFunc(q, func(t Term) bool { return !slices.Equal(t.Values, []string{value}) }) {
			t.Fatalf("%s: got %s, %v", text, describe(q), err)
		}
	})
}
