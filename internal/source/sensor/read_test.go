package sensor

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// nativeRecord returns a record in the native format.
func nativeRecord(title string) string {
	return fmt.Sprintf(`{"title":%q,"severity":"low","source":"t"}`, title)
}

// readAll returns a short text for each record of a stream, and the error that ended the stream.
func readAll(r io.Reader, o Options) (records []string, last error) {
	for rec, err := range Read(r, o) {
		switch {
		case err != nil:
			return records, err
		case rec.Alert != nil:
			records = append(records, fmt.Sprintf("%d %s", rec.Line, rec.Alert.Title))
		case rec.Skipped != "":
			records = append(records, fmt.Sprintf("%d (%s)", rec.Line, rec.Skipped))
		default:
			records = append(records, fmt.Sprintf("%d ! %v", rec.Line, rec.Refused))
		}
	}
	return records, nil
}

func TestReadAcceptsLinesArraysAndSearchResponses(t *testing.T) {
	a, b := nativeRecord("a"), nativeRecord("b")
	pretty := "{\n  \"title\": \"a\",\n  \"severity\": \"low\",\n  \"source\": \"t\"\n}"
	hit := func(record string) string { return `{"_index":"x","_source":` + record + `}` }
	response := func(hits ...string) string {
		return `{"took":1,"_shards":{"total":1},"hits":{"total":{"value":2},"hits":[` + strings.Join(hits, ",") +
			`]},"aggregations":{"x":["}"]}}`
	}
	const noObject = "! a record must be a JSON object"
	const lost = "; the rest of the file cannot be read"
	tests := []struct {
		name, in string
		want     []string
		err      string
	}{
		{"empty", "", nil, ""},
		{"blank lines", "\n \r\n\n", nil, ""},
		{"lines", a + "\n" + b + "\n", []string{"1 a", "2 b"}, ""},
		{"lines with CRLF, blank lines and no last line break", "\r\n" + a + "\r\n\r\n" + b, []string{"2 a", "4 b"}, ""},
		{"a byte order mark", "\uFEFF" + a + "\n\uFEFF" + b, []string{"1 a", "2 b"}, ""},
		{"NUL bytes after an interrupted write", a + "\n\x00\x00\x00" + b + "\n\x00\x00\n", []string{"1 a", "2 b"}, ""},
		{"an array on one line", "[" + a + "," + b + "]", []string{"1 a", "1 b"}, ""},
		{"an array on several lines", " \n[\n" + a + " ,\n" + b + "\n]\n\n", []string{"3 a", "4 b"}, ""},
		{"a pretty-printed array", "[\n" + pretty + ",\n" + pretty + "\n]", []string{"2 a", "7 a"}, ""},
		{"an empty array", "[ ]", nil, ""},
		{"a pretty-printed object", pretty, []string{"1 a"}, ""},
		{"an object whose first key is on its first line", `{"title":"a",` + "\n" + `"severity":"low","source":"t"}` + "\n" + pretty,
			[]string{"1 a", "3 a"}, ""},
		{"pretty-printed objects", pretty + "\n" + pretty + "\n", []string{"1 a", "6 a"}, ""},
		{"brackets and escapes in texts", "[" + nativeRecord(`]}\"{[`) + "," + b + "]", []string{`1 ]}\"{[`, "1 b"}, ""},
		{"an invalid line", a + "\n{\"title\":}\n" + b,
			[]string{"1 a", "2 ! invalid JSON: invalid character '}' looking for beginning of value", "3 b"}, ""},
		{"an incomplete last line", a + "\n{\"title\":\"x", []string{"1 a", "2 ! invalid JSON: unexpected end of JSON input"}, ""},
		{"a line without an object", "7\n" + a, []string{"1 " + noObject, "2 a"}, ""},
		{"elements that are no objects", "[1,\"x\"," + a + ",null]",
			[]string{"1 " + noObject, "1 " + noObject, "1 a", "1 " + noObject}, ""},
		{"an array with an invalid element", "[\n" + a + ",\n{\"title\":}\n]", []string{"2 a"},
			"line 3, byte 57: invalid JSON: invalid character '}' looking for beginning of value" + lost},
		{"an array without an end", "[\n" + a + ",\n", []string{"2 a"}, "line 3, byte 47: the array has no end" + lost},
		{"an array that ends in an element", "[\n{\"title\":", nil,
			"line 2, byte 11: the record on line 2 has no end" + lost},
		{"an array without a comma", "[" + a + " " + b + "]", []string{"1 a"},
			"line 1, byte 46: '{' instead of a comma or the end of the array" + lost},
		{"an array with a trailing comma", "[" + a + ",]", []string{"1 a"}, "line 1, byte 46: ']' instead of a record" + lost},
		{"data after an array", "[" + a + "]\n" + b, []string{"1 a"}, "line 2, byte 47: unexpected data after the array" + lost},

		// Envelopes.
		{"syslog headers", "<37>Apr  5 19:32:29 suricata[91043]: " + a + "\n<13>1 2026-08-04T19:06:33+02:00 h app - - " + b + "\n" +
			`<13>1 2026-08-04T19:06:33+02:00 h app - [x@1 y="{"] ` + b, []string{"1 a", "2 b", "3 b"}, ""},
		{"an incomplete record after a syslog header", "<37>x: {\"title\":\n" + a,
			[]string{"1 ! invalid JSON: unexpected end of JSON input", "2 a"}, ""},
		{"documents of an indexer", hit(a) + "\n" + hit(`{"event_type":"flow"}`) + "\n" + hit(`{"x":1}`),
			[]string{"1 a", "2 (suricata flow)", "3 ! no format fits a record with the fields x: a mapping can describe it"}, ""},
		{"an array of documents", "[" + hit(a) + "," + hit(b) + "]", []string{"1 a", "1 b"}, ""},
		{"a search response", response(hit(a), hit(b)), []string{"1 a", "1 b"}, ""},
		{"a pretty-printed search response", "{\n\"took\": 1,\n\"hits\": {\n\"hits\": [\n" + hit(pretty) + "\n]\n}\n}\n",
			[]string{"5 a"}, ""},
		{"search responses on several lines", response(hit(a)) + "\n" + response() + "\n" + response(hit(b)) + "\n" + b,
			[]string{"1 a", "3 b", "4 b"}, ""},
		{"a record with a list that other tools use for records",
			`{"class_uid":2004,"severity_id":4,"finding_info":{"title":"a"},"resources":[{"hostname":"h"}]}` + "\n" +
				`{"class_uid":2004,"severity_id":4,"finding_info":{"title":"b"},"resources":[]}`, []string{"1 a", "2 b"}, ""},
		{"an incomplete search response", `{"took":1,"hits":{"hits":[` + hit(a) + `]`, []string{"1 a"},
			"line 1, byte 95: the object around the list has no end" + lost},
		{"a search response without hits", `{"took":1,"error":"x"}`, []string{"1 ! no format fits a record with " +
			"the fields error, took: a mapping can describe it"}, ""},
		{"records as text", fmt.Sprintf("{\"@timestamp\":\"x\",\"message\":%q}\n{\"log\":%q}\n{\"result\":{\"_raw\":%q}}\n",
			a, a+"\n", "<13>x: "+b), []string{"1 a", "2 a", "3 b"}, ""},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			for how, r := range map[string]io.Reader{
				"at once": strings.NewReader(tc.in), "byte by byte": iotest.OneByteReader(strings.NewReader(tc.in)),
			} {
				got, err := readAll(r, Options{})
				if diff := cmp.Diff(tc.want, got); diff != "" {
					t.Errorf("%s: %s", how, diff)
				}
				if text := fmt.Sprint(err); (tc.err != "" || err != nil) && text != tc.err {
					t.Errorf("%s: got  %s\nwant %s", how, text, tc.err)
				}
			}
		})
	}
}

func TestReadRejectsOnlyTheTooLargeRecord(t *testing.T) {
	huge := nativeRecord(strings.Repeat("x", MaxRecord))
	rejected := fmt.Sprintf("! the record has %d bytes; the limit is %d", len(huge), MaxRecord)
	for in, want := range map[string][]string{
		nativeRecord("a") + "\n" + huge + "\n" + nativeRecord("b") + "\n":        {"1 a", "2 " + rejected, "3 b"},
		"[" + nativeRecord("a") + ",\n" + huge + ",\n" + nativeRecord("b") + "]": {"1 a", "2 " + rejected, "3 b"},
	} {
		got, err := readAll(strings.NewReader(in), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Error(diff)
		}
	}
}

// repeated is a reader that returns the text s n times.
type repeated struct {
	s    string
	n    int
	rest string
}

func (r *repeated) Read(p []byte) (int, error) {
	if r.rest == "" {
		if r.n == 0 {
			return 0, io.EOF
		}
		r.n--
		r.rest = r.s
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// memoryMeter records the highest memory use while it is read.
type memoryMeter struct {
	io.Reader
	read int // bytes since the last measurement
	most uint64
}

func (m *memoryMeter) Read(p []byte) (int, error) {
	n, err := m.Reader.Read(p)
	if m.read += n; m.read > 1<<20 {
		m.measure()
	}
	return n, err
}

func (m *memoryMeter) measure() {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	m.read, m.most = 0, max(m.most, stats.HeapAlloc)
}

func TestMemoryUseIsIndependentOfFileSize(t *testing.T) {
	mebibyte := strings.Repeat("x", 1<<20)
	for name, in := range map[string]io.Reader{
		"a line of 64 MiB": &repeated{s: mebibyte, n: 64},
		"an element of 64 MiB": io.MultiReader(strings.NewReader(`["`), &repeated{s: mebibyte, n: 64},
			strings.NewReader(`"]`)),
		"many lines":            &repeated{s: `{"event_type":"flow"}` + "\n", n: 150_000},
		"many search responses": &repeated{s: `{"took":1,"hits":{"hits":[]}}` + "\n", n: 150_000},
		"endless nesting":       io.MultiReader(strings.NewReader("["), &repeated{s: strings.Repeat("[", 1<<20), n: 32}),
		"blank lines":           &repeated{s: strings.Repeat(" \n", 1<<19), n: 32},
		"spaces in an array":    io.MultiReader(strings.NewReader("["), &repeated{s: strings.Repeat(" ", 1<<20), n: 32}),
	} {
		t.Run(name, func(t *testing.T) {
			m := &memoryMeter{Reader: in}
			for range Read(m, Options{}) {
			}
			if m.measure(); m.most > 2*MaxRecord {
				t.Errorf("%d MiB in use", m.most>>20)
			}
		})
	}
}

func TestReadResumesAfterAnyRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		titles := rapid.SliceOfN(rapid.StringMatching(`[a-z\]\[{},"\\]{1,9}`), 1, 9).Draw(t, "titles")
		space := rapid.SampledFrom([]string{"", " ", "\n", "\r\n\t"})
		begin, separator, end := "", "", ""
		switch rapid.SampledFrom([]Shape{Lines, Array, Objects, List}).Draw(t, "shape") {
		case Lines:
			separator, end = "\n", "\n"
		case Array:
			begin, separator, end = "[", ",", "]"
		case List:
			begin, separator, end = `{"took":1,"hits":{"hits":[`, ",", `]}}`
		case Objects:
			begin = "{\n\"title\":\"first\",\"severity\":\"low\",\"source\":\"t\"}"
		}
		var records []string
		for _, title := range titles {
			record := nativeRecord(title)
			if separator != "\n" {
				record = space.Draw(t, "before") + record + space.Draw(t, "after")
			}
			records = append(records, record)
		}
		in := begin + strings.Join(records, separator) + end
		all, err := readAll(strings.NewReader(in), Options{})
		if err != nil || len(all) < len(titles) {
			t.Fatalf("%q: %q, %v", in, all, err)
		}
		stop := rapid.IntRange(1, len(all)).Draw(t, "stop")
		var at Position
		n := 0
		for rec := range Read(strings.NewReader(in), Options{}) {
			at = rec.Next
			if n++; n == stop {
				break
			}
		}
		rest, err := readAll(strings.NewReader(in[at.Offset:]), Options{From: at})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(all, slices.Concat(all[:stop], rest)); diff != "" {
			t.Fatalf("%q, stopped after %d:\n%s", in, stop, diff)
		}
	})
}

func TestReadResumesBeforeIncompleteLine(t *testing.T) {
	for _, header := range []string{"", "<13>x: "} {
		first, second := header+nativeRecord("a")+"\n", header+nativeRecord("b")+"\n"
		var at Position
		for rec := range Read(strings.NewReader(first+second[:20]), Options{}) {
			at = rec.Next
		}
		got, err := readAll(strings.NewReader((first + second)[at.Offset:]), Options{From: at})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"2 b"}, got); diff != "" {
			t.Error(diff)
		}
	}
}

func TestReadReturnsErrorOfReader(t *testing.T) {
	for _, in := range []string{"", nativeRecord("a") + "\n", "[" + nativeRecord("a") + ",", `[{"a":`, "{\n", `{"took":1,"hits":{"hits":[]`} {
		r := io.MultiReader(strings.NewReader(in), iotest.ErrReader(io.ErrClosedPipe))
		if _, err := readAll(r, Options{}); err == nil || !strings.Contains(err.Error(), io.ErrClosedPipe.Error()) {
			t.Errorf("%q: got %v", in, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, s := range []string{
		nativeRecord("a") + "\n{\n", "[" + nativeRecord("a") + "]", "{\n\"title\":1}", "\uFEFF[]", `["\\",{}]`, "[1 2]", "{}{}\n[",
		`{"event_type":"alert","alert":{"signature":"x","severity":1},"src_ip":"10.0.0.1","http":{"url":"/","hostname":"h"}}`,
		`{"class_uid":2004,"severity_id":5,"finding_info":{"title":"t"},"observables":[{"type_id":2,"value":"192.0.2.1"}]}`,
		`{"rule":{"level":15,"description":"d"},"data":{"srcip":"192.0.2.1"},"syscheck":{"path":"/x"}}`,
		`{"took":1,"hits":{"hits":[{"_source":{}},{}]},"x":{}}` + "\n{}", "<1>x: {} {", "\xFF\xFE{\x00}\x00", "\x1F\x8B\x08", "BZh9",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		all, err := readAll(strings.NewReader(s), Options{})
		bytewise, bytewiseErr := readAll(iotest.OneByteReader(strings.NewReader(s)), Options{})
		if diff := cmp.Diff(all, bytewise); diff != "" || fmt.Sprint(err) != fmt.Sprint(bytewiseErr) {
			t.Fatalf("the result depends on the size of reads: %v, %v\n%s", err, bytewiseErr, diff)
		}
		at := Position{}
		for rec, err := range Read(strings.NewReader(s), Options{}) {
			if rec.Next.Offset < at.Offset || rec.Next.Offset > int64(len(s)) || rec.Line < 1 {
				t.Fatalf("position %+v after %+v", rec.Next, at)
			}
			at = rec.Next
			if err == nil && (rec.Alert != nil) == (rec.Refused != nil || rec.Skipped != "") {
				t.Fatalf("a record has no result or several: %+v", rec)
			}
		}
	})
}

func FuzzMap(f *testing.F) {
	for _, s := range []string{
		`{"event_type":"alert","alert":{"signature":"x","severity":1,"metadata":{"mitre_technique_id":["T1071_001"],"cve":"CVE_2021_44228"}},"src_ip":"10.0.0.1","http":{"url":"/","hostname":"h"},"dns":{"query":[{"rrname":"a.b"}]}}`,
		`{"class_uid":2004,"severity_id":5,"time":1,"finding_info":{"title":"t"},"observables":[{"type_id":2,"value":"192.0.2.1"}]}`,
		`{"rule":{"level":"15","description":"d","mitre":{"id":["T1110"]}},"data":"x","syscheck":{"path":"/x"}}`,
		`{"rule":{"level":5,"description":"d"},"data":{"win":{"eventdata":{"hashes":"MD5=,=x","destinationIp":[{}]}}}}`,
		nativeRecord("\u0000"), `{"event_type":"alert","timestamp":"x"}`, `{"message":"{\"title\":1}"}`,
	} {
		for _, format := range Formats() {
			f.Add(s, string(format))
		}
	}
	f.Fuzz(func(t *testing.T, s, format string) {
		n, _, err := Map([]byte(s), Options{Format: Format(format)})
		if err == nil && n != nil {
			if err := n.Validate(); err != nil {
				t.Fatal(err)
			}
			if n.IOCs.Items != nil && !cmp.Equal(n.IOCs.Items, federation.CanonicalIOCs(slices.Clone(n.IOCs.Items))) {
				t.Fatal("the IOCs are not canonical")
			}
		}
	})
}
