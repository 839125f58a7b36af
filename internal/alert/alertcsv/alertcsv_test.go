package alertcsv_test

import (
	"encoding/csv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/alertcsv"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTextNeverStartsFormula(t *testing.T) {
	for in, want := range map[string]string{
		"":                          "",
		"Zürich 東京":                 "Zürich 東京",
		"a = b, c - d":              "a = b, c - d",
		"ws-001; ws-002":            "ws-001; ws-002",
		`=cmd|' /C calc'!A0`:        `'=cmd|' /C calc'!A0`,
		"+1":                        "'+1",
		"-1":                        "'-1",
		"@SUM(A1)":                  "'@SUM(A1)",
		"＝1+1":                      "'＝1+1",
		"  =1+1":                    "  '=1+1",
		"\t=1":                      "'\t'=1",
		"\r=1":                      "'\n'=1",
		"first\r\n=1":               "first\n'=1",
		"first\r=1":                 "first\n'=1",
		`x";=1+1;"`:                 `x";'=1+1;"`,
		`x;"=1+1"`:                  `x;"'=1+1"`,
		"x,\u200b=1":                "x,\u200b'=1",
		"evil.example;-2+3":         "evil.example;'-2+3",
		"https://a.example/?q=1&b=": "https://a.example/?q=1&b=",
	} {
		if got := alertcsv.Text(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

// A program may split a text at any separator, with or without regard to quotes.
func TestNoPartOfTextStartsFormula(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := rapid.StringOfN(rapid.SampledFrom([]rune("=+-@a \t\r\n,;|\"'")), 0, 12, -1).Draw(t, "text")
		out := alertcsv.Text(in)
		for part := range strings.FieldsFuncSeq(out, func(r rune) bool { return strings.ContainsRune("\t\r\n,;|", r) }) {
			if part = strings.TrimLeft(part, ` "`); part != "" && strings.ContainsRune("=+-@", rune(part[0])) {
				t.Fatalf("%q becomes %q, which contains the formula %q", in, out, part)
			}
		}
		plain := strings.NewReplacer("'", "", "\r\n", "\n", "\r", "\n")
		if plain.Replace(out) != plain.Replace(in) {
			t.Fatalf("%q becomes %q, which is another text", in, out)
		}
	})
}

func TestWriterFollowsRFC4180(t *testing.T) {
	a := federation.NewAlert{
		Title: "=1+1", Description: "first \"line\"\nsecond, with ü", Severity: federation.High, Source: "edr",
		AffectedAssets: []string{"ws-1", "-x"},
	}.Alert("id-1", time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC))
	var out strings.Builder
	w, err := alertcsv.NewWriter(&out, "Site A", federation.ResultColumns{})
	if err == nil {
		err = w.Write(a)
	}
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
	text, marked := strings.CutPrefix(out.String(), "\uFEFF")
	if !marked || strings.Count(text, "\r\n") != strings.Count(text, "\n") {
		t.Errorf("the byte order mark is missing, or a line does not end with CR LF: %q", out.String())
	}
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || len(rows) != 2 {
		t.Fatalf("got %d rows, %v", len(rows), err)
	}
	got := map[string]string{}
	for i, name := range rows[0] {
		got[name] = rows[1][i]
	}
	want := map[string]string{
		"received_utc": "2026-01-31 12:00:00", "severity": "high", "status": "new", "title": "'=1+1", "site": "Site A", "source": "edr", "owner": "",
		"assets": "ws-1; '-x", "assets_total": "2", "iocs": "", "techniques": "", "tlp": "amber", "records": "1",
		"first_seen_utc": "2026-01-31 12:00:00", "last_seen_utc": "2026-01-31 12:00:00", "closed_utc": "",
		"description": "first \"line\"\nsecond, with ü", "id": "id-1",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
