package sensor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSampleSuricataAlertsHaveUniqueIDsAndExpectedSeverities(t *testing.T) {
	files := map[string]struct {
		records    int
		severities map[federation.Severity]int
	}{
		"first-2015.eve.json": {136, map[federation.Severity]int{
			federation.Critical: 9, federation.High: 62, federation.Medium: 42, federation.Low: 23,
		}},
		"honeypot-2018.eve.json": {44, map[federation.Severity]int{federation.Medium: 43, federation.Low: 1}},
	}
	for name, want := range files {
		t.Run(name, func(t *testing.T) {
			f, err := os.Open(filepath.Join("testdata", "suricata", name))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			severities, ids, n := map[federation.Severity]int{}, map[string]int{}, 0
			for rec, err := range Read(f, Options{}) {
				if err != nil || rec.Alert == nil {
					t.Fatalf("line %d: %+v, %v", rec.Line, rec, err)
				}
				n++
				severities[rec.Alert.Severity]++
				ids[rec.Alert.ExternalID]++
				if rec.Alert.ObservedAt == nil {
					t.Errorf("line %d has no time", rec.Line)
				}
			}
			if n != want.records || len(ids) != n {
				t.Errorf("%d records with %d IDs, want %d", n, len(ids), want.records)
			}
			if diff := cmp.Diff(want.severities, severities); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestSuricataSeverityDependsOnSignatureAndAction(t *testing.T) {
	const takeover = "Successful Administrator Privilege Gain"
	tests := []struct {
		severity, category, signature, more string
		want                                federation.Severity
	}{
		{"1", "Web Application Attack", "ET WEB_SERVER x", "", federation.High},
		{"2", "", "x", "", federation.Medium},
		{"3", "", "x", "", federation.Low},
		{"4", "", "x", "", federation.Info},
		{"200", "", "x", "", federation.Info},
		{`"1"`, "", "x", "", federation.High},
		{"1", takeover, "ET x", "", federation.Critical},
		{"1", "successful administrator privilege gain", "ET x", "", federation.Critical},
		{"2", takeover, "ET x", "", federation.Medium},
		{"1", "A Network Trojan was detected", "ET TROJAN x", "", federation.Critical},
		{"1", "A Network Trojan was detected", "ET WEB_SERVER x", "", federation.High},
		{"1", "A Network Trojan was detected", "trojan", "", federation.High},
		{"3", "", "x", `},"x":{"metadata":{"signature_severity":["Critical"]}`, federation.Low},
		{"3", "", "x", `,"metadata":{"signature_severity":["Critical"]}`, federation.Critical},
		{"2", "", "x", `,"metadata":{"signature_severity":["Major"]}`, federation.Medium},
		// Blocked traffic is no successful attack.
		{"1", takeover, "ET x", `,"action":"blocked"`, federation.High},
		{"1", takeover, "ET x", `},"verdict":{"action":"drop"`, federation.High},
		{"1", takeover, "ET x", `},"verdict":{"action":"alert"`, federation.Critical},
		{"3", "", "x", `,"action":"blocked","metadata":{"signature_severity":["Critical"]}`, federation.High},
		{"3", "", "x", `,"action":"blocked"`, federation.Low},
	}
	for _, tc := range tests {
		in := fmt.Sprintf(`{"event_type":"alert","alert":{"severity":%s,"category":%q,"signature":%q%s}}`,
			tc.severity, tc.category, tc.signature, tc.more)
		if got := mapAlert(t, in).Severity; got != tc.want {
			t.Errorf("%s: got %s, want %s", in, got, tc.want)
		}
	}
}

// eveAlertRecord returns a Suricata alert with further fields.
func eveAlertRecord(fields string) string {
	return `{"event_type":"alert","alert":{"signature":"x","severity":2},` + fields + `}`
}

func TestSuricataEventTypeIgnoresCase(t *testing.T) {
	mapAlert(t, `{"event_type":" Alert","alert":{"signature":"x","severity":2}}`)
}

func TestSuricataFindsClientBehindProxy(t *testing.T) {
	const reverse = `"src_ip":"10.0.0.2","src_port":41000,"dest_ip":"10.0.0.10","dest_port":80,`
	for _, in := range []string{
		`{"event_type":"alert",` + reverse + `"alert":{"signature":"x","severity":2,"xff":"203.0.113.1"}}`,
		eveAlertRecord(reverse + `"xff":"203.0.113.1"`),
		eveAlertRecord(reverse + `"http":{"xff":"203.0.113.1"}`),
		eveAlertRecord(`"src_ip":"10.0.0.10","src_port":80,"dest_ip":"10.0.0.2","dest_port":41000,"xff":"203.0.113.1"`),
	} {
		n := mapAlert(t, in)
		expectIOCs(t, n, "ip", "203.0.113.1")
		expectAssets(t, n, "10.0.0.10", "10.0.0.2")
	}
	n := mapAlert(t, eveAlertRecord(reverse+`"xff":"203.0.113.1, 203.0.113.2"`))
	expectIOCs(t, n, "ip", "203.0.113.1", "ip", "203.0.113.2")
}

func TestSuricataDoesNotReportQueriedDNSServerAsIOC(t *testing.T) {
	const query = `"dns":{"query":[{"type":"query","rrname":"c2.evil.example"}]}`
	n := mapAlert(t, eveAlertRecord(`"src_ip":"10.0.0.2","src_port":41000,"dest_ip":"198.51.100.53","dest_port":53,`+query))
	expectIOCs(t, n, "domain", "c2.evil.example")
	expectAssets(t, n, "10.0.0.2")
	n = mapAlert(t, eveAlertRecord(`"src_ip":"198.51.100.7","src_port":41000,"dest_ip":"10.0.0.53","dest_port":53,`+query))
	expectIOCs(t, n, "domain", "c2.evil.example", "ip", "198.51.100.7")
	expectAssets(t, n, "10.0.0.53")
}

func TestSuricataReadsIOCsOnlyFromReceivedEmail(t *testing.T) {
	const email = `"email":{"from":"\"IT\" <it@evil.example>","url":["http://evil.example/x"]}`
	n := mapAlert(t, eveAlertRecord(`"src_ip":"198.51.100.7","src_port":41000,"dest_ip":"10.0.0.25","dest_port":25,`+email))
	expectIOCs(t, n, "email", "it@evil.example", "ip", "198.51.100.7", "url", "http://evil.example/x")
	n = mapAlert(t, eveAlertRecord(`"src_ip":"10.0.0.25","src_port":41000,"dest_ip":"198.51.100.7","dest_port":25,`+email))
	expectIOCs(t, n, "ip", "198.51.100.7")
}
