package feed_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var (
	md5    = strings.Repeat("2b", 16)
	sha256 = strings.Repeat("1a", 32)
	today  = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
)

// read reads a text from standard input, and returns its values with spaces between them.
func read(t *testing.T, s feed.Source, text string) (string, feed.List) {
	t.Helper()
	s.Location, s.Stdin, s.Now = "-", strings.NewReader(text), today
	list, err := s.Read(t.Context())
	if err != nil {
		t.Errorf("%q: %v", text, err)
	}
	var all []string
	for _, i := range list.Items {
		all = append(all, i.Value)
	}
	return strings.Join(all, " "), list
}

func expectValues(t *testing.T, s feed.Source, cases [][2]string) {
	t.Helper()
	for _, c := range cases {
		if got, list := read(t, s, c[0]); got != c[1] {
			t.Errorf("%q: got %q, want %q; rejected: %v", c[0], got, c[1], list.Rejected)
		}
	}
}

func omits(list feed.List, what string) bool {
	return slices.ContainsFunc(list.Omitted, func(o feed.Omission) bool { return strings.Contains(o.What, what) })
}

func TestNoteIsNotPartOfValue(t *testing.T) {
	expectValues(t, feed.Source{}, [][2]string{
		{sha256 + " stage2.ps1", sha256},
		{sha256 + "  install.sh", sha256},
		{"loader.exe - " + md5, md5},
		{"hxxps://files[.]bad[.]example/a (download)", "https://files.bad.example/a"},
		{"203.0.113.44 - C2, see https://blog.example/report", "203.0.113.44"},
		{"198.51.100.0/24 ; REF1", "198.51.100.0/24"},
		{`C:\Program Files (x86)\a b.exe (dropper)`, `C:\Program Files (x86)\a b.exe`},
		{"Mozilla/5.0 (X11; Linux) Bad", "Mozilla/5.0 (X11; Linux) Bad"},
		{"Dropped by loader.exe\n// sign in first\n0.0.0.0/0", ""},
	})
}

func TestTextIsReadInUsualLayouts(t *testing.T) {
	expectValues(t, feed.Source{}, [][2]string{
		{"127.0.0.1 localhost\n::1 ip6-localhost\n0.0.0.0 a.example b.example", "a.example b.example"},
		{"[Adblock Plus]\n! title\n||a.example^\naddress=/b.example/0.0.0.0", "a.example b.example"},
		{"- one[.]example\n* hxxp[://]two[.]example[/]a\n3. three [.] example",
			"one.example http://two.example/a three.example"},
		{"bad.example/gate.php\n203.0.113.42:4444", "http://bad.example/gate.php 203.0.113.42"},
		{"203.0.113.1, 203.0.113.2\na.example,b.example", "203.0.113.1 203.0.113.2 a.example b.example"},
		{"REFERENCES:\n- https://blog.example/a\n\nFILES:\n- SHA256 hash: " + sha256 + "\n- C2: 203.0.113.5:443\n" +
			"- Shop.example is the brand that it imitates", sha256 + " 203.0.113.5"},
	})
}

func TestNotesGiveNoValuesOfCommandsOrSandboxes(t *testing.T) {
	notes := ".url http://a.example/x\n.dll " + sha256 + "\nSerial number: " + md5 + "\nsetup.exe -Id " + md5 + "\n" +
		strings.Repeat("cmd.exe /c start\n", 3) + "explorer.exe\nhttps://www.virustotal.com/gui/home"
	expectValues(t, feed.Source{}, [][2]string{{notes, "http://a.example/x " + sha256}})
}

func TestColumnsAreChosenByTheirCells(t *testing.T) {
	expectValues(t, feed.Source{}, [][2]string{
		{"value;type;reason\n203.0.113.48;ip;C2, active", "203.0.113.48"},
		{"seen\tioc\n\ta.example", "a.example"},
		{`# "seen","ioc_value","ioc_type"` + "\n" + `"2026-01-05", "203.0.113.42:4444", "ip:port"`, "203.0.113.42"},
		{"Indicator,Data,Notes\nDescription,https://blog.example/a,\ndomain,drop[.]example,C2", "drop.example"},
		{"domain,ip\nonly.example,\nboth.example,203.0.113.51", "only.example both.example 203.0.113.51"},
		{"2026-01-05,a.example,x\n2026-01-06,b.example,y", "a.example b.example"},
		{"value,type\n\"" + sha256 + "," + md5 + "\",file\nsetup.zip,filename", sha256 + " " + md5 + " setup.zip"},
		{"value,note\na.example,\"open\nb.example,\"x\" y\nc.example,\"two\nlines\"", "a.example b.example c.example"},
	})
	got, list := read(t, feed.Source{}, "url,link\nhttp://a.example/x,https://list.example/1")
	if got != "http://a.example/x" || !omits(list, "--column 2") {
		t.Errorf("got %q, omitted: %v", got, list.Omitted)
	}
}

func TestRowWithInvalidDateIsDamaged(t *testing.T) {
	got, list := read(t, feed.Source{}, "value,until\na.example,6/1/2027\nb.example,2027-06-01")
	if got != "b.example" || len(list.Rejected) != 1 || len(list.Damaged) != 1 || list.Damaged[0].Value != "a.example" {
		t.Errorf("got %+v", list)
	}
}

func TestStrictLabelInNoteOrSearchResultIsKept(t *testing.T) {
	const red = `"Tag":[{"name":"tlp:red"}]`
	for _, text := range []string{
		"a.example - TLP:RED", "TLP:RED\na.example", "x,a.example,tlp:red\ny,b.example,tlp:red",
		"value;tlp\na.example;red", "TLP:RED,\nvalue,note\na.example,x", "value,TLP:RED\na.example,x",
		`{"response":[{"Event":{` + red + `,"Attribute":[{"type":"domain","value":"a.example","to_ids":true}]}}]}`,
		`{"response":{"Attribute":[{"type":"domain","value":"a.example","to_ids":true,"Event":{` + red + `}}]}}`,
	} {
		if _, list := read(t, feed.Source{}, text); len(list.Items) == 0 || list.Items[0].TLP != federation.TLPRed {
			t.Errorf("%q: got %+v", text, list)
		}
	}
}

func TestMISPIsReadInEveryWrapper(t *testing.T) {
	const event = `{"date":"2015-03-01","Attribute":[{"type":"ip-dst","value":"203.0.113.31","to_ids":"1"},` +
		`{"type":"domain","value":"a.example","to_ids":false},{"type":"link","value":"https://blog.example/"}]}`
	const wrapped = `{"Event":` + event + `}`
	for _, text := range []string{event, wrapped, "[" + wrapped + "]", `{"response":[` + wrapped + `]}`} {
		if got, list := read(t, feed.Source{}, text); got != "203.0.113.31" || !omits(list, "to_ids") || list.Old != 1 {
			t.Errorf("%s: got %+v", text, list)
		}
	}
	expectValues(t, feed.Source{AllAttributes: true}, [][2]string{{wrapped, "203.0.113.31 a.example"}})
	expectValues(t, feed.Source{MaxAge: 365 * 24 * time.Hour}, [][2]string{{wrapped, ""}})
}

func TestSTIXIndicatorThatIsNotInForceHasEnded(t *testing.T) {
	for _, field := range []string{
		`"revoked":true`, `"indicator_types":["benign"]`, `"labels":["benign"]`, `"valid_from":"2030-01-01T00:00:00Z"`,
	} {
		got, list := read(t, feed.Source{Format: "stix"}, `{"objects":[{"type":"indicator","id":"indicator--1",`+
			`"pattern":"[domain-name:value = 'a.example']",`+field+`}]}`)
		if got != "" || list.Ended != 1 || len(list.Omitted) != 1 {
			t.Errorf("%s: got %+v", field, list)
		}
	}
}

func TestArchivesAndEncodingsAreUnpacked(t *testing.T) {
	var zipped, gzipped bytes.Buffer
	archive, compressed := zip.NewWriter(&zipped), gzip.NewWriter(&gzipped)
	for _, name := range []string{"README", "list.txt"} {
		w, _ := archive.Create(name) // a buffer does not fail
		_, _ = w.Write([]byte("a.example\n"))
	}
	_, _ = compressed.Write([]byte("a.example\n"))
	_, _ = archive.Close(), compressed.Close()
	utf16 := strings.Join(strings.Split("a.example\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{zipped.String(), gzipped.String(), "\xff\xfe" + utf16, "a.example caf\xe9"} {
		expectValues(t, feed.Source{}, [][2]string{{text, "a.example"}})
	}
	if got := readWith(t, utf16, "", ""); !strings.Contains(got, "without a byte order mark") {
		t.Errorf("UTF-16 without a mark: got %s", got)
	}
}

func TestContentThatIsNoListIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		"<html>\n<script>\n// sign in\n</script>\nsso.example\n</html>": "web page",
		"\n<!DOCTYPE html>\nsso.example":                                "web page",
		"\x7fELF\x00\x01":                                               "not text",
		"PK\x03\x04 cut":                                                "damaged archive",
		`{"error":"sign in"}`:                                           "no MISP event",
		`{"more":true,"objects":[]}`:                                    "one page",
	} {
		_, err := feed.Source{Location: "-", Stdin: strings.NewReader(text)}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
