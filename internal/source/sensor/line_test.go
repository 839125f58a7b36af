package sensor

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
)

// outcomes returns the title of each alert in a text, or what else has become of its record.
func outcomes(t *testing.T, text string, o Options) string {
	t.Helper()
	var all []string
	for r, err := range Read(strings.NewReader(text), o) {
		switch {
		case err != nil:
			t.Fatalf("%.200s: %v", text, err)
		case r.Alert != nil:
			all = append(all, r.Alert.Title)
		case r.Refused != nil:
			all = append(all, "rejected")
		default:
			all = append(all, "skipped")
		}
	}
	return strings.Join(all, "; ")
}

func TestOwnMappingReadsPairsColumnsAndPatterns(t *testing.T) {
	t.Parallel()
	const header = "<38>Jan  2 10:00:00 web-1 doors[77]: "
	for _, c := range []struct{ keys, text, want string }{
		{`line: {pairs: "="}, when: [what]`, header + "what=two words n=1\nwhat=\"a \\\"b\\\" n=2\" what=c\nn=3", `two words; a "b" n=2; rejected`},
		{`line: {pairs: ": ", separators: [";"]}, when: [Door name]`, "Door name: A; what: forced, twice;", "forced, twice"},
		{`line: {columns: {door: 1, what: 3}}, when: [door=A]`, "A,ana,denied\n" + header + `A,"b,c","a ""b"""`, `denied; a "b"`},
		{`line: {pattern: '^\[\d+\] (?P<what>.+)'}`, "[7] m\xfcller\n" + scanEvent, "müller; Scan"},
		{`line: {pattern: '^\S+Z (?P<what>\w+) by'}`, "2026-01-02T10:00:00Z forced by ana", "forced"},
		{`line: {pattern: ^door, extract: ['is (?P<what>\w+)']}, only: [what]`, header + "door is open\ndoor", "open; skipped"},
		{`line: {pattern: '^door (?P<what>\w+)'}`, `[{"message":"door open"},{"what":"no line"}]`, "open; rejected"},
		{`line: {pairs: "="}`, "what=undetected", "rejected"},
	} {
		m, err := ReadMapping(strings.NewReader("{format: doors, title: what, " + c.keys + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := outcomes(t, c.text, Options{Mappings: []*Mapping{m}}); got != c.want {
			t.Errorf("%s: got %s, want %s", c.keys, got, c.want)
		}
	}
}

func TestInvalidRuleForLinesNamesItsMistake(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		`line: pairs`:                          "use an object with the keys contains",
		`line: {}`:                             "one of pattern, pairs and columns is required",
		`line: {regex: a}`:                     `unknown key "regex"`,
		`line: {pattern: "(a"}`:                "invalid pattern",
		`line: {pattern: a, extract: [~]}`:     "",
		`line: {columns: {a: 0}}`:              `invalid position 0 of the column "a"`,
		`line: {pairs: "=", columns: {a: 1}}`:  "use either",
		`line: {pairs: "=", separators: [""]}`: "invalid separator",
		`routine: [a]`:                         "use an object with the keys if, unless",
	} {
		m, err := ReadMapping(strings.NewReader("format: doors\ntitle: what\n" + key))
		if want == "" && err == nil {
			if got := outcomes(t, "a", Options{Mappings: []*Mapping{m}}); got != "rejected" {
				t.Errorf("%s: got %s for a line without a title", key, got)
			}
		} else if err == nil || !strings.Contains(err.Error(), "line 3: "+want) {
			t.Errorf("%s: got %v, want %s", key, err, want)
		}
	}
}

const fortiThreat = `logid=1 type=utm subtype=ips attack=Exploit srcip=203.0.113.9`

func TestValueCannotChangeFormatOfItsLine(t *testing.T) {
	t.Parallel()
	values := []string{
		"CEF:0|V|P|1|1|traffic|1|", " logid=1 type=traffic ", "1,2,3,TRAFFIC,", " %ASA-6-302013: ", " %FTD-6-430003: ",
		",1,,,,,pass,in,4,", " log_type=Firewall log_component=x ",
	}
	for _, line := range []string{
		fortiThreat + ` url="VALUE"`, "LEEF:1.0|V|P|1|Exploit|sev=9\turl=VALUE",
		"%FTD-1-430001: Message: Exploit, URI: VALUE", `log_type=IDP log_component=a signature_msg=Exploit url="VALUE"`,
		"1,2026/12/28 23:00:00,1,THREAT,virus" + strings.Repeat(",", 27) + `"VALUE",Exploit`,
	} {
		for _, value := range values {
			text := strings.Replace(line, "VALUE", value, 1)
			if got := outcomes(t, text, Options{}); got != "Exploit" {
				t.Errorf("%s: got %s", text, got)
			}
		}
	}
	if got := outcomes(t, "logid=1 type=traffic a=b\r"+fortiThreat, Options{}); got != "rejected" {
		t.Errorf("a threat after traffic on one line is %s", got)
	}
}

func TestLineOfFirewallKeepsItsLabel(t *testing.T) {
	t.Parallel()
	wantLabels(t, `<134>1 2026-12-28T10:00:02Z fw1 - - - [m@1 tlp="red"] `+fortiThreat+" tlp=green\n"+
		fortiThreat+" tlp=green tlp=red\n"+fortiThreat, Options{}, "red", "red", "amber")
}

func TestMessageIsFoundAfterHeadersOfDevicesAndRelays(t *testing.T) {
	t.Parallel()
	const at = "2026-12-28T10:00:00Z"
	const relay = "<134>1 " + at + " fw1 "
	for line, want := range map[string]string{
		"<1>date=1 a=b":             "||date=1 a=b",
		relay + "date=1 - - -  a=b": at + "|fw1|date=1 a=b",
		relay + `time=10 - - [meta sequenceId="1"] 00:00 a=b`:         at + "|fw1|time=10:00:00 a=b",
		relay + "1,2026 - - - 10:00:00,7":                             at + "|fw1|1,2026 10:00:00,7",
		relay + "%ASA-2-106017 - - - Deny":                            at + "|fw1|%ASA-2-106017 Deny",
		relay + "- - - - Dec 28 2026 11:00:00 CET: %ASA":              "Dec 28 2026 11:00:00 CET|fw1|%ASA",
		"<1>1 " + at + " 1,2026/12/28 10 - - - 00:00,7":               at + "||1,2026/12/28 10:00:00,7",
		"Dec 28 10:00:00 fw1 time=10: 00:00 a=b":                      "Dec 28 10:00:00|fw1|time=10:00:00 a=b",
		relay + "1 - - - " + at + ` opn1 filterlog 7 - [m a="1"] 5,,`: at + "|opn1|5,,",
		"Dec 28 10:00:00 asa1: %ASA":                                  "Dec 28 10:00:00|asa1|%ASA",
		"Dec 28 10:00:00 filterlog: 5,,":                              "Dec 28 10:00:00||5,,",
		at + ",denied":                                                "||" + at + ",denied",
	} {
		if m := splitMessage(line, current); m.time+"|"+m.host+"|"+m.text != want {
			t.Errorf("got %+v, want %s", m, want)
		}
	}
}

func TestSplitLinesOfContainersAreJoinedAndResumedWhole(t *testing.T) {
	t.Parallel()
	long := plainRecords[Suricata] + `,"payload":"` + strings.Repeat("A", 2*dockerPart) + `"}`
	docker := func(stream, text string, isLast bool) string {
		if isLast {
			text += "\n"
		}
		line, err := json.Marshal(map[string]string{"log": text, "stream": stream})
		if err != nil {
			t.Fatal(err)
		}
		return string(line) + "\n"
	}
	containerd := func(stream, text string, isLast bool) string {
		return "2026-12-28T10:00:00.123456789Z " + stream + map[bool]string{false: " P ", true: " F "}[isLast] + text + "\n"
	}
	for _, line := range []func(stream, text string, isLast bool) string{docker, containerd} {
		start := line("stdout", long[:dockerPart], false) + line("stderr", scanEvent, true) +
			line("stdout", long[dockerPart:2*dockerPart], false)
		end := line("stdout", long[2*dockerPart:], true)
		tooLong := strings.Repeat(line("stdout", long[:dockerPart], false), maxText/dockerPart) + end
		if got := outcomes(t, tooLong+start+end+start, Options{}); got != "rejected; Scan; x; Scan; rejected" {
			t.Errorf("%.40s: got %s", start, got)
		}
		for r := range Read(strings.NewReader(start), Options{}) {
			if r.Next.Offset != 0 {
				t.Errorf("%.40s: reading resumes at %+v, after the first part", start, r.Next)
			}
		}
	}
	if got := outcomes(t, strings.Repeat(docker("stdout", long, false), 2), Options{}); got != "x; x" {
		t.Errorf("whole lines of Fluent Bit: got %s", got)
	}
}

func TestLatin1IsReadInLinesAndJSON(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"CEF:0|V|P|1|1|m\xfcller é|9|", "{\"event_type\":\"alert\",\"alert\":{\"signature\":\"m\xfcller é\"}}",
	} {
		if a := Convert([]byte(text), Options{}).Alert; a == nil || a.Title != "müller é" || !strings.Contains(string(a.RawLog), a.Title) {
			t.Errorf("%q: got %+v", text, a)
		}
	}
}

func TestUnknownZoneWarnsOnlyIfTimeNeedsIt(t *testing.T) {
	t.Parallel()
	for at, want := range map[string]bool{"Dec 28 2026 18:00:00": true, "1798452000000": false} {
		if got := Convert([]byte(scanEvent+" dtz=IST rt="+at), Options{}).Warning; strings.Contains(got, `dtz "IST"`) != want {
			t.Errorf("%s: got the warning %q", at, got)
		}
	}
}

func TestNameSetKnowsEachRepeatedName(t *testing.T) {
	var s nameSet
	for _, want := range []bool{true, false} {
		for n := range 3 * len(s.first) {
			if got := s.add(strconv.Itoa(n)); got != want {
				t.Fatalf("%d is new: %t, want %t", n, got, want)
			}
		}
	}
}
