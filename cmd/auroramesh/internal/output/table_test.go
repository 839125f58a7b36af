package output

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestControlCharactersAreEscaped(t *testing.T) {
	for in, want := range map[string]string{
		"Beacon to évil.example → 203.0.113.9": "Beacon to évil.example → 203.0.113.9",
		"\x1b]0;owned\x07\x1b[2J":              `\x1b]0;owned\x07\x1b[2J`,
		"a\u009b31mb":                          `a\x9b31mb`,
		"gpj.\u202eexe":                        `gpj.\u202eexe`,
		"a\u200bb\u2066c":                      `a\u200bb\u2066c`,
		"tag\U000E0041":                        `tag\U000e0041`,
		"two\nlines\r\tand a tab":              `two\x0alines\x0d\x09and a tab`,
		"\x7f":                                 `\x7f`,
	} {
		if got := Plain(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "s")
		if strings.ContainsFunc(Plain(s), hostile) {
			t.Fatalf("%q contains a control character", Plain(s))
		}
		in := federation.Alert{Title: s, Description: s}
		var out strings.Builder
		if err := WriteJSON(&out, in); err != nil {
			t.Fatal(err)
		}
		if strings.ContainsFunc(out.String(), func(r rune) bool { return hostile(r) && r != '\n' }) {
			t.Fatalf("the JSON contains a control character: %q", out.String())
		}
		var back federation.Alert
		if err := json.Unmarshal([]byte(out.String()), &back); err != nil || back.Title != strings.ToValidUTF8(s, "\uFFFD") {
			t.Fatalf("%q came back as %q, %v", s, back.Title, err)
		}
	})
}

func TestTableAlignsColumns(t *testing.T) {
	var out strings.Builder
	tab := NewTable(&out, "A", "LONG HEAD", "LAST")
	tab.Row("éé", "x", "as long as it likes")
	tab.Row("critical", "", "")
	if err := tab.Print(&out); err != nil {
		t.Fatal(err)
	}
	want := "A         LONG HEAD  LAST\néé        x          as long as it likes\ncritical\n"
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
	if got, want := FormatRow([]string{"critical", "x"}, []int{10, 1}, true),
		"\x1b[1;31mcritical\x1b[0m    x\n"; got != want {
		t.Errorf("in colour: %q, want %q", got, want)
	}
}

func TestListOutputShowsRangeAndNextPage(t *testing.T) {
	for _, c := range []struct {
		items, total, skip int
		more               bool
		want               string
	}{
		{0, 0, 0, false, "No alerts."},
		{50, 120, 50, false, "51 to 100 of 120; next page: --skip 100"},
		{20, 120, 100, false, "101 to 120 of 120"},
		{50, 10_000, 0, true, "1 to 50 of more than 10000; next page: --skip 50"},
		{50, 10_050, 10_000, true, "10001 to 10050 of more than 10050; next page: --skip 10050"},
	} {
		var out strings.Builder
		if err := WritePosition(&out, ask.List[int]{Items: make([]int, c.items), Total: c.total, Skip: c.skip,
			More: c.more}, "alerts"); err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(out.String()); got != c.want {
			t.Errorf("%+v is shown as %q", c, got)
		}
	}
}
