package feed_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// numbered is a text without end that repeats a line, with a new number for each #.
type numbered struct {
	bytes.Buffer
	line  string
	count int
}

func (n *numbered) Read(p []byte) (int, error) {
	for ; n.Len() < len(p); n.count++ {
		n.WriteString(strings.ReplaceAll(n.line, "#", strconv.Itoa(n.count)))
	}
	return n.Buffer.Read(p)
}

func TestEndlessSourceOfEachFormatIsRefusedEarly(t *testing.T) {
	natstest.Long(t)
	bundle := [2]string{`{"objects":[`, domainIndicator("h#", `"name":""`) + ","}
	texts := map[string][2]string{
		"text": {"", "h#.example\n"}, "csv": {"domain,note\n", "h#.example,x\n"}, "stix": bundle, "taxii": bundle,
		"misp": {`{"Event":{"Attribute":[`, `{"type":"domain","value":"h#.example","to_ids":true},`},
		"":     {"", `{"domain":"h#.example"}` + "\n"},
	}
	for _, format := range append(feed.Formats(), "") {
		open := func() io.Reader {
			text := texts[format]
			return io.LimitReader(io.MultiReader(strings.NewReader(text[0]), &numbered{line: text[1]}),
				int64(3*feed.MaxValues*(len(text[1])+5)))
		}
		base := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.Copy(w, open()) // the client stops reading
			panic(http.ErrAbortHandler)
		})
		_, err := feed.Source{Location: base + "/list", Format: format}.Read(t.Context())
		if !fault.Is(err, fault.TooLarge) || !strings.Contains(err.Error(), "more than 150000 values") {
			t.Errorf("%q: got %v", format, err)
		}
	}
}

func TestEndlessLineIsRefused(t *testing.T) {
	t.Parallel()
	for _, start := range []string{"", `{"x":"`, "PK\x03\x04"} {
		text := io.MultiReader(strings.NewReader(start), &numbered{line: strings.Repeat("a", 4096)})
		_, err := feed.Source{Location: "-", Stdin: text}.Read(t.Context())
		if !fault.Is(err, fault.TooLarge) || strings.Contains(err.Error(), strconv.Itoa(256<<20)) {
			t.Errorf("%q: got %v", start, err)
		}
	}
}

func TestWideSourceIsRefusedEarly(t *testing.T) {
	natstest.Long(t)
	long := strings.Repeat("a", 900)
	for _, c := range [][3]string{
		{"value,b\n", "h#.example" + strings.Repeat(",", 30_000) + "\n", "20000 columns"},
		{"url,b\n", "http://h#.example/" + long + ",b\n", "bytes in its values"},
		{`{"objects":[`, `{"type":"indicator","id":"indicator--#","pattern":"[url:value='http://h#.example/` + long + `']"},`, "bytes in its values"},
	} {
		text := io.LimitReader(io.MultiReader(strings.NewReader(c[0]), &numbered{line: c[1]}), 45<<20)
		_, err := feed.Source{Location: "-", Stdin: text}.Read(t.Context())
		if !fault.Is(err, fault.TooLarge) || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: got %v", c[0], err)
		}
	}
}

func TestManyLongReasonsCostNoValue(t *testing.T) {
	natstest.Long(t)
	const count = 12_000
	reason := strings.Repeat("\U0001F600", federation.MaxIndicatorReason-10)
	var text strings.Builder
	for n := range count {
		fmt.Fprintf(&text, "h%d.example,%d %s\n", n, n, reason)
	}
	_, list := values(t, feed.Source{Location: "-", Stdin: strings.NewReader("value,reason\n" + text.String())})
	if len(list.Items) != count || list.Items[0].Reason != "0 "+reason || len(list.Items[count-1].Reason) > 300 ||
		!omits(list, "long reasons") {
		t.Errorf("got %d values, the last %v, and left out %v", len(list.Items), list.Items[len(list.Items)-1], list.Omitted)
	}
}

func TestLongSourceKeepsItsRowsAndGetsItsLastLabel(t *testing.T) {
	t.Parallel()
	const count = 1000
	note := strings.Repeat("ü", 300)
	for _, c := range [][3]string{
		{"", "h#.example " + note + "\n", "# TLP:RED\n203.0.113.7"},
		{"domain,ip,x\n", "h#.example,,\"" + note + "\nother.example\"\n", "# TLP:RED\n,203.0.113.7,"},
		{
			"\n" + `{"Event":{"Attribute":[`, `{"type":"domain","value":"h#.example","to_ids":true,"x":"` + strings.Repeat(note, 15) + `"},`,
			`{"type":"ip-dst","value":"203.0.113.7","to_ids":true}],"Tag":[{"name":"tlp:red"}]}}`,
		},
	} {
		var text strings.Builder
		for n := range count {
			text.WriteString(strings.ReplaceAll(c[1], "#", strconv.Itoa(n)))
		}
		_, list := values(t, feed.Source{Location: "-", Stdin: strings.NewReader(c[0] + text.String() + c[2])})
		if len(list.Items) != count+1 || len(list.Rejected) > 0 || list.Items[0].TLP != federation.TLPRed {
			t.Errorf("%q: got %d values, first %v, and %d rejected", c[0], len(list.Items), list.Items[0], len(list.Rejected))
		}
	}
}

func TestErrorMessageIsNotTheLastPage(t *testing.T) {
	for last, isError := range map[string]bool{
		`{"title":"Internal error","http_status":"500"}`: true, `{"message":"Quota exceeded"}`: true, `null`: true,
		`{"objects":[],"error":"timeout"}`: true, `{}`: false, `{"more":false,"objects":[],"errors":[]}`: false,
		`{"title":"Error","objects":null}`: true, `{"message":"Later","objects":[]}`: true, `{"objects":[],"total":1}`: false,
	} {
		base := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("next") {
				fmt.Fprint(w, last)
			} else {
				fmt.Fprint(w, page(1, "2"))
			}
		})
		if _, err := (feed.Source{Location: base + "/collections/x/"}).Read(t.Context()); (err != nil) != isError {
			t.Errorf("%s: got %v", last, err)
		}
	}
}
