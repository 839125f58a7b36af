package sensor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const beacon = `{"timestamp":"2026-12-01T10:00:00.000000+0000","flow_id":7,"event_type":"alert","src_ip":"10.1.0.7",` +
	`"dest_ip":"203.0.113.44","alert":{"signature_id":1,"signature":"ET MALWARE Beacon","severity":1,` +
	`"category":"Malware Command and Control Activity Detected"}}`

const ofWazuh = `{"timestamp":"2026-12-01T10:00:01Z","rule":{"level":3,"description":"Outer"},"id":"1",`

// carriers has the alerts of each product that carries a record: as a TEXT, an OBJECT or a VALUE of CEF.
var carriers = map[Format][]string{
	Wazuh: {
		ofWazuh + `"full_log":TEXT}`, ofWazuh + `"data":OBJECT}`, ofWazuh + `"data":{"integration":"x","x":OBJECT}}`,
		ofWazuh + `"data":{"aws":{"finding":OBJECT}}}`,
	},
	OCSF:        {`{"class_uid":2004,"severity_id":1,"finding_info":{"title":"Outer"},"raw_data":TEXT}`},
	"cef":       {`CEF:0|ArcSight|ESM|7|1|Outer|0|rawEvent=VALUE`, `CEF:0|Wazuh Inc.|Wazuh|4|1|Outer|0|msg=VALUE`},
	wazuhSyslog: {`ossec: Alert Level: 0; Rule: 1 - Outer; Location: (web-1) any->log; LINE`},
	"wazuh5":    {`{"wazuh":{"rule":{"title":"Outer","level":"info"}},"event":{"original":TEXT}}`},
	"splunk": {
		`{"search_name":"Outer","result":{"severity":"info","_raw":TEXT}}`,
		`{"search_name":"Outer","urgency":"info","orig_raw":TEXT}`,
	},
	"elastic": {
		`{"kibana.alert.rule.name":"Outer","kibana.alert.severity":"low","event.original":TEXT}`,
		`{"kibana.alert.rule.name":"Outer","kibana.alert.severity":"low","message":TEXT}`,
	},
	"securityonion": {`{"sigma_level":"low","rule":{"name":"Outer"},"event_data":{"message":TEXT}}`},
}

func wrap(outer, record string) string {
	return strings.NewReplacer("TEXT", string(appendString(nil, record)), "OBJECT", record, "LINE", record,
		"VALUE", strings.NewReplacer(`\`, `\\`, "=", `\=`, "\n", `\n`).Replace(record)).Replace(outer)
}

// canCarry reports whether a carrier has room for a record.
func canCarry(outer, record string) bool {
	if strings.Contains(outer, "LINE") {
		return !strings.Contains(record, "\n")
	}
	return record[0] == '{' || !strings.Contains(outer, "OBJECT")
}

// sampleRecords returns the alerts in the samples of all formats. Rows of tables are objects.
func sampleRecords(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/formats/*[^t]") // without those that end in .want
	if err != nil {
		t.Fatal(err)
	}
	all := []string{
		beacon, `{"rule":{"level":12,"description":"Shell"},"agent":{"id":"7","name":"ws-7"},"data":{"srcip":"203.0.113.5"}}`,
		`{"class_uid":2004,"severity_id":5,"finding_info":{"title":"Shell"},"device":{"hostname":"ws-1"}}`,
		`{"title":"Shell","severity":"high","source":"edr","iocs":["203.0.113.5"],"tlp":"red"}`,
	}
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		s := Options{}.newSplitter(bytes.NewReader(data))
		for v, err := s.next(); err == nil; v, err = s.next() {
			if v.raw != nil && s.shape != Table {
				v.data = v.raw
			}
			if Convert(v.data, Options{}).Alert != nil {
				all = append(all, string(v.data))
			}
		}
	}
	if len(all) < len(files) {
		t.Fatalf("%d files have only %d alerts", len(files), len(all))
	}
	return all
}

func lacking[T comparable](got, want []T) []T {
	return slices.DeleteFunc(slices.Clone(want), func(v T) bool { return slices.Contains(got, v) })
}

func TestEachSampleKeepsItsMeaningInEachCarrier(t *testing.T) {
	records := sampleRecords(t)
	for _, f := range builtInFormats() {
		if (len(f.carries) > 0) != (len(carriers[f.name]) > 0) {
			t.Errorf("%s carries %v, but the test has %v", f.name, f.carries, carriers[f.name])
		}
		for _, outer := range carriers[f.name] {
			for _, record := range records {
				if !canCarry(outer, record) {
					continue
				}
				text := wrap(outer, record)
				bare, r := Convert([]byte(record), Options{}).Alert, Convert([]byte(text), Options{Format: f.name})
				if r.Alert == nil {
					t.Fatalf("%s: %+v", text, r)
				}
				assets, iocs := lacking(r.Alert.AffectedAssets, bare.AffectedAssets), lacking(r.Alert.IOCs.Items, bare.IOCs.Items)
				isLower := r.Alert.Severity.Rank() < bare.Severity.Rank() && !bare.Closed
				if isLower || len(assets)+len(iocs) > 0 || r.Alert.Title != "Outer" ||
					bare.TLP.OrDefault().Stricter(r.Alert.TLP.OrDefault()) {
					t.Errorf("%.250s: is %s and %q instead of %s and %q, and lacks %v and %v", text, r.Alert.Severity,
						r.Alert.TLP, bare.Severity, bare.TLP, assets, iocs)
				}
			}
		}
	}
}

func TestRecordsAreCarriedToLimitedDepth(t *testing.T) {
	record := beacon
	for depth := 1; depth <= maxCarriers+1; depth++ {
		record = wrap(carriers[Wazuh][0], record)
		if got := onlyRecord(t, record).Alert.Severity; (got == federation.Critical) != (depth <= maxCarriers) {
			t.Errorf("inside %d alerts: got %s", depth, got)
		}
	}
}

func TestRecordThatAttackerHasTypedChangesNoAlert(t *testing.T) {
	for _, record := range []string{
		"CEF:0|A|B|1|1|Worm|10|src=203.0.113.5 tlp=red", beacon,
		"logid=1 type=utm subtype=ips attack=Worm severity=critical srcip=203.0.113.5",
	} {
		for _, text := range []string{
			wrap(carriers[Wazuh][0], "Dec  1 10:00:00 jump-1 sshd[7]: Invalid user "+record),
			wrap(carriers[Wazuh][0], `10.1.0.9 - - [01/Dec/2026:10:00:00 +0000] "GET /`+record),
			wrap(ofWazuh+`"data":{"srcuser":TEXT}}`, record), wrap(ofWazuh+`"data":{"message":TEXT}}`, "no such user "+record),
		} {
			if n := onlyRecord(t, text).Alert; n.Severity != federation.Info || n.TLP != "" || len(n.IOCs.Items) > 0 {
				t.Errorf("%s: got %s", text, summarise(n))
			}
		}
	}
}

func TestJoinedObjectsOfAnySizeAreRecords(t *testing.T) {
	const start = `{"title":"A","rule":"r","priority":"error","output":"`
	for _, size := range []int{100, bufferSize - 1, bufferSize, bufferSize + 1, 3 * bufferSize} {
		object := start + strings.Repeat("}", size-len(start)-2) + `"}`
		for _, joint := range []string{"", " ", ",", ", ", ",\n", ",\r\n"} {
			var got []string
			for r, err := range Read(strings.NewReader(strings.Repeat(object+joint, 3)), Options{}) {
				got = append(got, fmt.Sprint(r.Alert != nil, r.Refused, err))
			}
			if !slices.Equal(got, slices.Repeat([]string{"true <nil> <nil>"}, 3)) {
				t.Errorf("%d bytes, joined by %q: got %q", size, joint, got)
			}
		}
	}
}
