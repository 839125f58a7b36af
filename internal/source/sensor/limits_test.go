package sensor

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// allocated returns the number of bytes that f allocates.
func allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// allocationLimit returns the bytes that a test allows if the product may allocate n. With the race detector,
// [slices.Grow] allocates its memory twice, because the compiler then does not optimise append(s, make(…)...).
func allocationLimit(n int) int {
	if plaintest.HasRaceDetector() {
		return 2 * n
	}
	return n
}

// joined returns n texts that are made from a format with their number, and separated by commas.
func joined(format string, n int) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(all, ",")
}

func mispEvent(attributes string) string {
	return `{"Event":{"info":"event","uuid":"1","Attribute":[` + attributes + `]}}`
}

func TestRecordsOverALimitAreRejectedWithoutDecoding(t *testing.T) {
	nested := func(n int) string { return `{"a":` + strings.Repeat("[", n-1) + strings.Repeat("]", n-1) + "}" }
	many := func(n int) string { return `"rows":[` + strings.Repeat(`{"a":1},`, n/2) + "1]" }
	long := strings.Repeat("a=,", maxText/3+1)
	next := nativeRecord("next")
	for name, c := range map[string]struct{ in, want string }{
		"nesting":                {nested(maxDepth+1) + "\n" + next, "more than 100 levels"},
		"deep nesting":           {nested(100_000) + "\n" + next, "more than 100 levels"},
		"deep nesting in a list": {"[" + nested(100_000) + "," + next + "]", "more than 100 levels"},
		"nesting in an envelope": {fmt.Sprintf(`{"message":%q}`, nested(maxDepth+1)) + "\n" + next, "more than 100 levels"},
		"values":                 {"{" + many(maxValues) + "}\n" + next, "more than 1000000 values"},
		"values of OCSF":         {`{"class_uid":2004,` + many(maxDecodedValues) + "}\n" + next, "more than 100000 values"},
		"values of Filebeat": {
			`{"suricata":{"eve":{` + many(maxDecodedValues) + "}}}\n" + next, "more than 100000 values",
		},
		"fields": {"{" + joined(`"%d":1`, maxFields+1) + "}\n" + next, "more than 10000 fields"},
		"IOCs in a text": {
			mispEvent(`{"to_ids":true,"value":"`+strings.Repeat("a,", maxCandidates)+`"}`) + "\n" + next,
			"more than 250000 IOCs",
		},
		"CEF": {"CEF:0|v|p|1|9|n|7|" + long + "\n" + next, "the limit is 1048576"},
		"CSV": {"title,severity,source\n" + long + "\nnext,low,t", "the limit is 1048576"},
		"CSV open quote": {
			"title,severity,source\n\"" + strings.Repeat("\n", maxText+9) + "next,low,t", "the limit is 1048576",
		},
	} {
		var got []string
		var err error
		used := allocated(func() { got, err = readAll(strings.NewReader(c.in), Options{}) })
		if err != nil || len(got) != 2 || !strings.Contains(got[0], c.want) || !strings.HasSuffix(got[1], " next") {
			t.Errorf("%s: got %.200q, %v", name, got, err)
		}
		if used > allocationLimit(56<<20) {
			t.Errorf("%s: %d MiB allocated", name, used>>20)
		}
	}
	if _, _, err := Map([]byte(nested(maxDepth)), Options{}); fault.Is(err, fault.TooLarge) {
		t.Errorf("at the limit: %v", err)
	}
}

func TestLargeEventIsIndexedWithLessMemoryThanItsSize(t *testing.T) {
	const attribute = `{"id":"7","uuid":"5e8f7a52-6d1c-4b7e-9a43-0c2f1d3b4a55","type":"domain",` +
		`"category":"Network activity","to_ids":true,"timestamp":"1767348000","value":"host-%d.example.com"}`
	event := []byte(mispEvent(joined(attribute, 7500)))
	var r *record
	var err error
	used := allocated(func() { r, err = newRecord(event) })
	if err != nil || used > allocationLimit(len(event)) {
		t.Fatalf("%d bytes allocated for %d: %v", used, len(event), err)
	}
	if alert, _, err := Map(r.data, Options{}); err != nil || len(alert.IOCs.Items) != federation.MaxIOCs {
		t.Errorf("got %.200v, %v", alert, err)
	}
}

// plain returns a value as encoding/json decodes it.
func (n node) plain() any {
	switch {
	case n.isObject():
		object := map[string]any{}
		for field := range n.children() {
			last, _ := n.member(field.name())
			object[field.name()] = last.plain()
		}
		return object
	case n.isList():
		list := []any{}
		for element := range n.children() {
			list = append(list, element.plain())
		}
		return list
	}
	var v any
	if err := json.Unmarshal(n.raw(), &v); err != nil {
		return err
	}
	return v
}

func TestTreeHasTheValuesOfEncodingJSON(t *testing.T) {
	space := rapid.SampledFrom([]string{"", " ", "\r\n\t"})
	text := rapid.SampledFrom([]string{`""`, `"a"`, `"A"`, `"\u0061"`, `"ä"`, `"\\"`, `"\"]},:"`, `"a.b"`})
	var draw func(t *rapid.T, depth int) string
	draw = func(t *rapid.T, depth int) string {
		kind := rapid.IntRange(0, min(3, 1+2*depth)).Draw(t, "kind")
		if kind < 2 {
			return rapid.OneOf(text, rapid.SampledFrom([]string{"-1.5e3", "0", "true", "null"})).Draw(t, "scalar")
		}
		parts := make([]string, rapid.IntRange(0, 4).Draw(t, "length"))
		for i := range parts {
			if parts[i] = space.Draw(t, "space") + draw(t, depth-1) + space.Draw(t, "space"); kind == 3 {
				parts[i] = text.Draw(t, "name") + space.Draw(t, "space") + ":" + parts[i]
			}
		}
		return fmt.Sprintf([]string{"[%s]", "{%s}"}[kind-2], space.Draw(t, "space")+strings.Join(parts, ","))
	}
	rapid.Check(t, func(t *rapid.T) {
		data := []byte(draw(t, 3))
		var want any
		root, err := parseTree(data)
		if err := errors.Join(err, json.Unmarshal(data, &want)); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, root.plain()); diff != "" {
			t.Fatalf("%s: %s", data, diff)
		}
	})
}

func unlimited(int) error { return nil }

func TestLoadedStreamHasTheRecordsOfRead(t *testing.T) {
	a := nativeRecord("a")
	for _, in := range []string{
		a + "\n\x00\n \nbroken\n" + a, "[" + a + ",\n" + a + "]", `{"alerts":[` + a + "," + a + "]}\n" + a,
		"sep=,\ntitle,severity,source\n\"two\nlines\",low,t\n,,\nb,low,t\n", strings.Repeat(a+"\n", 3000),
	} {
		describe := func(all func(func(Record, error) bool)) (texts []string) {
			for rec, err := range all {
				texts = append(texts, fmt.Sprint(rec.Line, rec.Alert, rec.Refused, err))
			}
			return texts
		}
		want := describe(Read(strings.NewReader(in), Options{}))
		l, err := Load(t.Context(), strings.NewReader(in), Options{}, len(want), unlimited)
		if err != nil || l.Records != len(want) || l.Size != len(in) {
			t.Fatalf("%.100q: %v", in, err)
		}
		if diff := cmp.Diff(want, describe(l.Read(t.Context()))); diff != "" {
			t.Errorf("%.100q: %s", in, diff)
		}
	}
}

// The splitter looks ahead, so each of the reservations happens in another state.
func TestLoadEndsWhenAnyReservationFails(t *testing.T) {
	in := strings.Repeat(nativeRecord(strings.Repeat("x", 200))+"\n", 1000)
	refused := errors.New("refused")
	for failing := range len(in) / bufferSize {
		calls := 0
		_, err := Load(t.Context(), strings.NewReader(in), Options{}, 1000, func(int) error {
			if calls++; calls-1 == failing {
				return refused
			}
			return nil
		})
		if !errors.Is(err, refused) {
			t.Errorf("reservation %d: got %v", failing, err)
		}
	}
}

func TestLoadRejectsLargeWindowOfZstd(t *testing.T) {
	frame := []byte("\x28\xB5\x2F\xFD\x00\x88\x11\x00\x00{}") // the text {} with a window of 128 MiB
	if _, err := Load(t.Context(), bytes.NewReader(frame), Options{}, 1, unlimited); !fault.Is(err, fault.Unsupported) {
		t.Errorf("got %v", err)
	}
}

func TestLoadedStreamEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l, err := Load(ctx, strings.NewReader(strings.Repeat("{}\n", 9)), Options{}, 9, unlimited)
	if err != nil {
		t.Fatal(err)
	}
	var errs []error
	for _, err := range l.Read(ctx) {
		errs = append(errs, err)
		cancel()
	}
	if len(errs) != 2 || !errors.Is(errs[1], context.Canceled) {
		t.Errorf("got %v", errs)
	}
}
