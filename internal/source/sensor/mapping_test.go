package sensor

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func readMapping(t *testing.T, text string) *Mapping {
	t.Helper()
	m, err := ReadMapping(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

const doorMapping = `
format: doors
when: [badge]
only: ["event=denied"]
title: {text: Badge denied}
severity: {from: risk, levels: {critical: 90, high: 60, low: 0}}
observed_at: when
external_id: [door, when]
affected_assets: door
hosts:
  - [reader ip, reader name]
details: {badge: badge}
`

func TestMappingReadsCSVAndJSON(t *testing.T) {
	for name, in := range map[string]string{
		"commas": "When,Event,Badge,Door,Risk,Reader IP,Reader name\n2026-01-02 10:00:00,denied,77,\"Gate, north\",61,10.0.0.4,r4.example.org\n" +
			"2026-01-02 10:00:01,open,78,Gate,0,,\n",
		"semicolons, a byte order mark and CRLF": "\uFEFFWhen;Event;Badge;Door;Risk;Reader IP;Reader name\r\n" +
			"2026-01-02 10:00:00;denied;77;Gate, north;61;10.0.0.4;r4.example.org\r\n2026-01-02 10:00:01;open;78;Gate;0;;\r\n",
		"an export of Excel": "sep=;\r\nWhen;Event;Badge;Door;Risk;Reader IP;Reader name;\r\n;;;;;;;\r\n" +
			"2026-01-02 10:00:00;denied;77;Gate, north;61;10.0.0.4;r4.example.org;\r\n2026-01-02 10:00:01;open;78;Gate;0;;;\r\n",
		"JSON": `{"when":"2026-01-02T10:00:00Z","event":"denied","badge":77,"door":"Gate, north","risk":61.5,"reader ip":"10.0.0.4",` +
			`"reader name":"r4.example.org"}` + "\n" + `{"badge":78,"event":"open"}`,
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for r, err := range Read(strings.NewReader(in), Options{Mappings: []*Mapping{readMapping(t, doorMapping)}}) {
				switch {
				case err != nil || r.Refused != nil:
					t.Fatal(err, r.Refused)
				case r.Skipped != "":
					got = append(got, r.Skipped)
				default:
					got = append(got, summarise(r.Alert))
				}
			}
			want := []string{"title: Badge denied\nseverity: high\nsource: doors\ntime: 2026-01-02T10:00:00Z\n" +
				"id: Gate, north/" + map[bool]string{true: "2026-01-02T10:00:00Z", false: "2026-01-02 10:00:00"}[name == "JSON"] +
				"\nassets: 10.0.0.4, Gate, north, r4.example.org\ndescription: badge 77\n", "doors record"}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestExampleMappingInManualReadsExampleFile runs the example in docs/connect/ingest.md.
func TestExampleMappingInManualReadsExampleFile(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/connect/ingest.md")
	if err != nil {
		t.Fatal(err)
	}
	block := func(language string) string {
		_, after, _ := strings.Cut(string(manual), "```"+language+"\n")
		text, _, _ := strings.Cut(after, "```")
		return text
	}
	var got []string
	for r := range Read(strings.NewReader(block("csv")), Options{Mappings: []*Mapping{readMapping(t, block("yaml"))}}) {
		if r.Alert == nil {
			got = append(got, r.Skipped)
		} else {
			got = append(got, summarise(r.Alert))
		}
	}
	want := []string{"title: Access denied\nseverity: high\nsource: doors\ntime: 2026-01-02T10:00:00Z\n" +
		"id: Server room/2026-01-02 10:00:00\nassets: 10.0.0.4, Server room\ndescription: employee 77\n", "doors record"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestErrorForInvalidMappingShowsLineOrField(t *testing.T) {
	for in, want := range map[string]string{
		"":                                "the mapping is empty",
		"- a":                             "invalid mapping: line 1: keys such as format and title are missing",
		"format: x\ntitel: a":             "line 2: unknown key \"titel\": use format, product, note, line, when",
		"format: x\ntitle: a..b":          `line 2: invalid field "a..b": a name between the dots is missing`,
		"format: x\ntitle: a[b=c":         `line 2: invalid field "a[b=c": the closing bracket is missing`,
		"format: x\ntitle: {form: a}":     `line 2: unknown key "form": use from, text, values, levels, layout, zone, note`,
		"format: x\ntitle:":               "title: a field of the record, such as rule.name",
		"format: X y\ntitle: a":           `invalid format "X y": use a name of lower-case letters, digits, _ and -`,
		"format: x":                       "title: a field of the record, such as rule.name",
		"format: x\ntitle: a\nwhen: ['']": "when: field or field=value: a name between the dots is missing",
		"format: x\ntitle: a\nseverity: {from: s, values: {1: hgh}}": `invalid severity.values.1 "hgh": use critical, high`,
		"format: x\ntitle: a\nseverity: {from: s, levels: {hgh: 1}}": `invalid severity.levels "hgh": use critical, high`,
		"format: x\ntitle: a\ntlp: {from: s, values: {1: blue}}":     `invalid tlp.values.1 "blue": use clear, green`,
		"format: x\ntitle: a\nseverity: high":                        `invalid severity or tlp "high": use {text: high} for a fixed value`,
		"format: x\ntitle: a\ntlp: {text: purple}":                   `invalid tlp.text "purple": use clear, green`,
		"format: x\ntitle: a\nobserved_at: {from: t, zone: Berlin}":  `line 3: unknown zone "Berlin": use a name such as Europe/Berlin`,
		"a: [": "the mapping is not YAML: line 2: ",
	} {
		if _, err := ReadMapping(strings.NewReader(in)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q\ngot  %v\nwant %s", in, err, want)
		}
	}
}

func TestExplanationShowsEachMappingStep(t *testing.T) {
	in := `{"badge":1,"event":"open"}` + "\n" +
		`{"badge":2,"event":"denied","door":"Gate","risk":95,"when":"2026-01-02T10:00:00Z","colour":"red","x":{"y":1}}`
	o := Options{Mappings: []*Mapping{readMapping(t, doorMapping)}}
	text := func(line int) string {
		e, err := Explain(strings.NewReader(in), o, line, 1)
		if err != nil {
			return err.Error()
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%d %s %s %s\n", e.Line, e.Format, e.Skipped, e.Reason)
		for _, s := range e.Steps {
			fmt.Fprintf(&b, "%s -> %s: %s\n", s.From, s.To, s.Value)
		}
		return b.String() + "unused: " + strings.Join(e.Unused, ", ")
	}
	for line, want := range map[int]string{
		1: "1 doors doors record event is not denied\nunused: ",
		2: `2 doors  
– -> title: Badge denied
– -> source: doors
risk -> severity: critical
when -> observed_at: 2026-01-02T10:00:00Z
door, when -> external_id: Gate/2026-01-02T10:00:00Z
badge -> description: badge 2
door -> affected_assets: Gate
unused: colour, x.y`,
		3: "there are fewer records at or after line 3",
	} {
		if diff := cmp.Diff(want, text(line)); diff != "" {
			t.Errorf("line %d: %s", line, diff)
		}
	}
	e, err := Explain(strings.NewReader(`{"event_type":"alert","alert":{"signature":"x","severity":1}}`), o, 1, 1)
	if err != nil || len(e.Steps) < 3 || e.Steps[0] != (Step{"alert.signature", "title", "x"}) {
		t.Errorf("a format in Go is not explained: %+v, %v", e, err)
	}
}

func TestExplainSeparatesNativeFieldsFromOuterLabel(t *testing.T) {
	const in = `{"tags":["tlp:red"],"event":{"title":"x","severity":"low","source":"edr","tlp":"green"}}`
	e, err := Explain(strings.NewReader(in), Options{}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	const own = "the field with the same name"
	want := []Step{
		{own, "severity", "low"}, {own, "source", "edr"}, {own, "title", "x"}, {own, "tlp", "green"},
		{"tags and markings at any level", "tlp", "red"},
	}
	if diff := cmp.Diff(want, e.Steps); diff != "" {
		t.Error(diff)
	}
}
