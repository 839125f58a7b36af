package feed_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
)

const cleanBundle = `{"type":"bundle","id":"bundle--1","objects":[
{"type":"indicator","id":"indicator--1","pattern":"[domain-name:value = 'bad.example']",
"valid_from":"2026-01-02T10:00:00Z","valid_until":"2027-01-02T10:00:00Z"}]}`

func TestListAsPeopleSaveItGivesSameValues(t *testing.T) {
	const table = "value,type,notes\n203.0.113.7:443,url,C2 server\nbad.example,domain,Phishing\n"
	for name, c := range map[string]struct{ clean, from, to string }{
		"coloured line":         {"bad.example\n", "bad", "\x1b[01;31m\x1b[Kbad\x1b[m\x1b[K"},
		"delimiter for Excel":   {table, "value,", "sep=,\r\nvalue,"},
		"coloured cell":         {table, "bad.example", "\x1b[32mbad.example\x1b[0m"},
		"type with a period":    {table, "url", "url."},
		"type in wide letters":  {table, "url", "\uff55\uff52\uff4c"},
		"misspelt type of STIX": {cleanBundle, `"indicator"`, `" Indicator."`},
		"zone without a colon":  {cleanBundle, "10:00:00Z", "11:00:00+0100"},
		"space after the day":   {cleanBundle, "T10", " 10"},
	} {
		t.Run(name, func(t *testing.T) {
			_, want := read(t, feed.Source{}, c.clean)
			_, got := read(t, feed.Source{}, strings.ReplaceAll(c.clean, c.from, c.to))
			if diff := cmp.Diff(want, got); diff != "" || len(want.Items) == 0 {
				t.Errorf("%d values; %s", len(want.Items), diff)
			}
		})
	}
}

func TestErrorOfDamagedListNamesCause(t *testing.T) {
	for _, c := range [][2]string{
		{"```json\n" + cleanBundle + "\n```\n", "code fence"},
		{"// TLP:RED\n" + cleanBundle, "comment"},
		{"/* saved\non Monday */ [" + cleanBundle + "]", "comment"},
		{strings.Replace(cleanBundle, `Z"}`, `Z",}`, 1), "line 3: invalid character"},
		{strings.Replace(cleanBundle, "2027-01-02T10:00:00Z", "01/02/2027", 1), `invalid time "01/02/2027"`},
		{"a.example\nb.example\x00\n", "line 2 has a NUL byte"},
	} {
		_, err := feed.Source{Location: "-", Stdin: strings.NewReader(c[0])}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: got %v, want %q", c[0], err, c[1])
		}
	}
}
