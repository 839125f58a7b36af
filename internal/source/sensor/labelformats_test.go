package sensor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// labelsOf returns the labels of the alerts in a text.
func labelsOf(t *testing.T, text string, o Options) (all []federation.TLP) {
	t.Helper()
	for r, err := range Read(strings.NewReader(text), o) {
		if err != nil || r.Refused != nil {
			t.Fatalf("%s: %v, %v", text, err, r.Refused)
		}
		if r.Alert != nil {
			all = append(all, r.Alert.TLP.OrDefault())
		}
	}
	return all
}

func wantLabels(t *testing.T, text string, o Options, want ...federation.TLP) {
	t.Helper()
	if got := labelsOf(t, text, o); !slices.Equal(got, want) {
		t.Errorf("%.300s: got the labels %q, want %q", text, got, want)
	}
}

// plainRecords contains the start of a record without a label, for the formats that need one in a test.
var plainRecords = map[Format]string{
	Suricata:  `{"event_type":"alert","alert":{"signature":"x","severity":1}`,
	Wazuh:     `{"id":"1","rule":{"id":"7","level":12,"description":"x"},"agent":{"id":"1","name":"a"}`,
	OCSF:      `{"class_uid":2004,"severity_id":4,"finding_info":{"uid":"1","title":"x"}`,
	Native:    `{"title":"x","severity":"high","source":"edr"`,
	"thehive": `{"type":"t","sourceRef":"1","title":"x"`,
	"stix":    `{"type":"indicator","spec_version":"2.1","id":"indicator--1","name":"x"`,
}

// hasLabels reports whether a format reads labels of its own.
func hasLabels(f format) bool {
	switch f.name {
	case Suricata:
		return setsLabel(suricataMappings)
	case Wazuh:
		return setsLabel(wazuhMappings)
	}
	return f.mapping == nil || f.mapping.TLP.isSet()
}

func setsLabel[T any](all []mapping[T]) bool {
	return slices.ContainsFunc(all, func(m mapping[T]) bool { return m.to == "tlp" })
}

func TestEachFormatReadsItsOwnSpellingsOfLabels(t *testing.T) {
	t.Parallel()
	const red = "marking-definition--e828b379-4e03-4974-9ac4-e53a884c97c1"
	with := func(f Format, fields string) string { return plainRecords[f] + "," + fields + "}" }
	misp := func(fields string) string { return `{"Event":{"uuid":"1","info":"x",` + fields + `}}` }
	const syslog = `<134>1 2026-12-28T10:00:02Z fw1 app - - `
	cases := map[Format]map[string]federation.TLP{
		"thehive": {
			with("thehive", `"tags":[{"namespace":"tlp","predicate":"red"}]`):  "red",
			with("thehive", `"observables":[{"tags":{"tlp:red":true}}]`):       "red",
			with("thehive", `"observables":[{"tags":{"tlp:red":false}}]`):      "amber",
			with("thehive", `"observables":[{"tlp":{"red":true}}]`):            "red",
			with("thehive", `"customFields":[{"name":"tlp","value":"red"}]`):   "red",
			with("thehive", `"customFields":[{"name":"a","value":"tlp:red"}]`): "amber",
			with("thehive", `"tlp":4,"tlp":1`):                                 "red",
			with("thehive", `"title":"[TLP:RED] mail"`):                        "amber",
			with("thehive", `"tlp":4`):                                         "red",
			with("thehive", `"tlp":2,"observables":[{"tlp":2},{"tlp":4}]`):     "red",
			with("thehive", `"tlp":1,"observables":[{"tlp":"4"}]`):             "red",
			with("thehive", `"tlp":2,"artifacts":[{"tlp":3.0}]`):               "amber+strict",
			with("thehive", `"artifacts":[{"reports":{"a":{"tlp":3}}}]`):       "amber+strict",
			with("thehive", `"observables":[{"tlp":3,"tlpLabel":"RED"}]`):      "red",
			with("thehive", `"observables":[{"tlp":7}]`):                       "amber+strict",
			with("thehive", `"observables":"[{\"data\":\"a\",\"tlp\":4}]"`):    "red",
			with("thehive", `"tlp":1,"observables":[{"tlp":0,"pap":3}]`):       "green",
			with("thehive", `"tlp":1,"config":{"max_tlp":3,"check_tlp":true}`): "green",
			"type,sourceRef,title,tlp,observables.0.tlp\nt,1,x,2,4\n":          "red",
		},
		"misp": {
			misp(`"Tag":[{"name":"iep:traffic-light-protocol=\"RED\""}]`):   "red",
			misp(`"Object":[{"Attribute":[{"Tag":[{"name":"tlp:red"}]}]}]`): "red",
			misp(`"EventTag":[{"Tag":{"name":"tlp:amber+strict"}}]`):        "amber+strict",
			misp(`"Object":[{"distribution":0}]`):                           "amber+strict",
			"Event.uuid,Event.info,Event.distribution\n1,x,0\n":             "amber+strict",
			"Event.uuid,Event.info,Event.Attribute.Tag.name\n1,x,tlp:red\n": "red",
		},
		"stix": {
			with("stix", `"granular_markings":[{"marking_ref":"`+red+`"}]`): "red",
			with("stix", `"objectMarking":[{"definition":"TLP:RED"}]`):      "red",
			`{"type":"marking-definition","spec_version":"2.1","id":"marking-definition--1","definition_type":"statement",` +
				`"definition":{"statement":"TLP:RED"}}` + "\n" + with("stix", `"object_marking_refs":["marking-definition--1"]`): "red",
		},
		OCSF: {
			with(OCSF, `"metadata":{"labels":["TLP:GREEN"]}`):                "green",
			with(OCSF, `"osint":[{"tlp":"AMBER STRICT"}]`):                   "amber+strict",
			with(OCSF, `"metadata":{"tags":[{"name":"tlp","value":"red"}]}`): "red",
		},
		"leef": {
			"LEEF:1.0|V|P|1|x|sev=9\ttlp=red\ttlp=green": "red",
			"LEEF:1.0|V|P|1|x|sev=9 tlp=red tlp=green":   "red",
		},
		"cef": {
			"CEF:0|V|P|1|1|x|9|tlp=red tlp=green":                                       "red",
			"CEF:0|V|P|1|1|x|9|tlp=amber tlp=green":                                     "amber",
			"CEF:0|V|P|1|1|x|9|tlp=1 tlp=4 tlp=2":                                       "red",
			"CEF:0|V|P|1|1|x|9|tags=tlp:red tags=apt":                                   "red",
			"CEF:0|V|P|1|1|x|9|tlp=green cs1Label=tlp cs1=red":                          "red",
			"CEF:0|V|P|1|1|x|9|tlp=red cs1Label=tlp cs1=green":                          "red",
			"CEF:0|V|P|1|1|x|9|cs1Label=Classification cs1=TLP:RED":                     "red",
			syslog + `[m@1 tlp="red"] CEF:0|V|P|1|1|x|9|tlp=green`:                      "red",
			syslog + `[m@1 tlp="green"] CEF:0|V|P|1|1|x|9|a=b`:                          "amber",
			syslog + `- CEF:0|V|P|1|1|x|9|msg=[tlp="red"]`:                              "amber",
			`<134>1 2026-12-28T10:00:02Z fw1 CEF - - [m@1 tlp="red"] 0|V|P|1|1|x|9|a=b`: "red",
			"CEF:0|V|P|1|1|x|9|tlp=green":                                               "green",
			"CEF:0|V|P|1|1|x|9|tlp=4":                                                   "red",
			"CEF:0|V|P|1|1|x|9|cs1Label=TLP Level cs1=Red":                              "red",
		},
		"fortigate": {"CEF:0|Fortinet|Fortigate|1|1|x|7|FTNTFGTattack=x tlp=green": "green"},
		"panos": {
			"CEF:0|Palo Alto Networks|PAN-OS|1|virus|THREAT|5|tlp=green":          "green",
			"LEEF:1.0|Palo Alto Networks|PAN-OS|1|x|cat=THREAT|tlp=green|tlp=red": "red",
		},
		"auroramesh": {
			`{"assets_total":0,"title":"x","severity":"low","source":"edr","tlp":"red"}`: "red",
		},
		Native: {
			with(Native, `"tlp":"red","tlp":"green"`):                            "red",
			with(Native, `"iocs":[{"type":"ip","value":"1.2.3.4","tlp":"red"}]`): "red",
			"title,severity,source,tlp,tlp\nx,high,y,red,green\n":                "red",
			syslog + `[m@1 a="b" tlp="red"] ` + with(Native, `"tlp":"green"`):    "red",
			with(Native, `"tlp":"TLP:RED"`):                                      "red",
			with(Native, `"raw_log":{"tlp":"red"}`):                              "amber",
			`{"tags":["tlp:red"],"event":` + with(Native, `"tlp":"green"`) + `}`: "red",
		},
	}
	for _, f := range builtInFormats() {
		if hasLabels(f) && len(cases[f.name]) == 0 {
			t.Errorf("the format %s has labels, but no case in this test", f.name)
		}
		for text, want := range cases[f.name] {
			wantLabels(t, text, Options{Format: f.name}, want)
		}
	}
}

// sampleOf returns the first record of a format that is an alert, without its closing brace.
func sampleOf(t *testing.T, f Format) (start string, label federation.TLP) {
	t.Helper()
	if start, ok := plainRecords[f]; ok {
		return start, federation.DefaultTLP
	}
	names, err := filepath.Glob("testdata/formats/" + string(f) + ".*")
	if err != nil || len(names) == 0 {
		t.Fatalf("the format %s has no sample: %v", f, err)
	}
	text, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	for s := (Options{}).newSplitter(strings.NewReader(string(text))); ; {
		v, err := s.next()
		if err != nil {
			t.Fatalf("%s has no alert: %v", names[0], err)
		}
		if a := Convert(v.data, Options{}).Alert; a != nil {
			return strings.TrimSuffix(string(v.data), "}"), a.TLP.OrDefault()
		}
	}
}

func TestEachFormatFindsCommonLabelsAtAnyDepth(t *testing.T) {
	t.Parallel()
	for _, f := range builtInFormats() {
		if f.name == Native || f.mapping != nil && len(f.mapping.rows) == 0 { // it has no further fields, or no alerts
			continue
		}
		start, own := sampleOf(t, f.name)
		for fields, want := range map[string]federation.TLP{
			`"tlp":"RED"`: "red", `"tlp":4`: "red", `"tlp":[3]`: "amber+strict", `"\u0074lp":"red"`: "red",
			`"tlpLabel":"AMBER+STRICT"`: "amber+strict", `"TLP Level":"red"`: "red", `"trafficLightProtocol":"red"`: "red",
			`"case_tlp":3`: "amber+strict", `"TLPColor":"red"`: "red", `"tlp.name":"red"`: "red",
			`"threat.indicator.marking.tlp":"RED"`: "red", `"marking":{"tlp":"AMBER+STRICT","tlp_version":"2.0"}`: "amber+strict",
			`"systemTags":["tlp.red"]`: "red", `"tags":"[\"apt\", \"TLP:RED\"]"`: "red", `"tags":"apt TLP_RED"`: "red",
			`"Tags":[{"Key":"TLP","Value":"RED"}]`: "red", `"tags{}":"tlp:red"`: "red",

			`"tlp":2`: "amber", `"tlp":0`: own, `"tlp":null`: own, `"tlp_version":"2.0"`: own, `"tlp_checked":"yes"`: own,
			`"otlp":{"retries":3}`: own, `"tags":["red",4]`: own, `"ETag":"tlp:red"`: own, `"body":"{\"tlp\":4}"`: own,
			`"headers":[{"name":"tlp","value":"red"}]`: own,
		} {
			if own.Stricter(want) {
				want = own
			}
			text := start + `,"more":[{"inner":{` + fields + `}}]}`
			if got := Convert([]byte(text), Options{}); got.Alert == nil || got.Alert.TLP.OrDefault() != want {
				t.Errorf("%s with %s: got no alert with the label %s: %v", f.name, fields, want, got.Refused)
			}
		}
	}
}

func TestMappingAndMarkingsTranslateLabelsAtAnyDepth(t *testing.T) {
	t.Parallel()
	m, err := ReadMapping(strings.NewReader(
		"format: own\nwhen: [what]\ntitle: what\ntlp: {from: tlp, values: {1: red, 3: green, secret: red}}"))
	if err != nil {
		t.Fatal(err)
	}
	wantLabels(t, `{"what":"x","tlp":3} {"what":"x","parts":[{"tlp":1}]} {"what":"x","parts":[{"tlp":"secret"}]}`,
		Options{Mappings: []*Mapping{m}}, "green", "red", "red")
	wantLabels(t, plainRecords[Suricata]+`,"tlp":1}`, Options{Markings: map[string]federation.TLP{"1": "red"}}, "red")
}

func TestLabelOfTableOrListRestrictsItsRecordsAfterResuming(t *testing.T) {
	t.Parallel()
	m, err := ReadMapping(strings.NewReader("format: own\nwhen: [what]\ntitle: what\nrecords: items"))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string][]federation.TLP{
		"Report TLP:RED\nwhat,host,user\na,b,c\nd,e,f\n":                        {"red", "red"},
		`{"tlp":4,"items":[{"what":"a"},{"what":"b"}]}` + "\n" + `{"what":"c"}`: {"red", "red", "amber"},
	} {
		o := Options{Mappings: []*Mapping{m}}
		wantLabels(t, text, o, want...)
		for r := range Read(strings.NewReader(text), o) {
			o.From = r.Next
			break
		}
		wantLabels(t, text[o.From.Offset:], o, want[1:]...)
	}
}
