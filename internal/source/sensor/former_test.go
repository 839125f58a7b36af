package sensor

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// testdata/former/hashes.txt has the line, the ID and the hash of each record of records.log. The code of version 0.2.0
// has computed them, so never update this file with newer code.
func TestRecordsAreRecognisedByHashesOfReleasedVersion(t *testing.T) {
	log, err := os.ReadFile("testdata/former/records.log")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/former/hashes.txt")
	if err != nil {
		t.Fatal(err)
	}
	record := func(n *federation.NewAlert) *federation.Record {
		r, err := n.Record("", time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		return &r
	}
	const relabelled = 16 // that version has missed the red label of an attribute, so the record must be new
	released := slices.Collect(strings.Lines(string(want)))
	var got strings.Builder
	for r, err := range Read(strings.NewReader(string(log)), Options{}) {
		if err != nil || r.Alert == nil {
			t.Fatalf("line %d: %v, %v", r.Line, err, r.Refused)
		}
		known := record(r.Alert)
		if r.older[0] != nil && r.Alert.Older == nil {
			known = record(cmp.Or(r.older[1], r.older[0]))
		} else if r.Former != nil && r.Alert.Former == "" && r.older[0] == nil { // it has neither ID nor time, so the caller identifies it
			known = record(r.Former)
		}
		for known.Former != nil {
			known = known.Former
		}
		line := fmt.Sprintf("records.log:%d %.12s %.12s\n", r.Line, known.ID, known.Hash)
		if r.Line == relabelled {
			if line == released[r.Line-1] {
				t.Errorf("line %d has a stricter label, but is recognised", r.Line)
			}
			line = released[r.Line-1]
		}
		got.WriteString(line)
	}
	if diff := gocmp.Diff(string(want), got.String()); diff != "" {
		t.Error(diff)
	}
}

func TestFindingOfWazuh5KeepsIDOfReleasedVersion(t *testing.T) {
	const finding = `{"wazuh":{"rule":{"id":"r7","title":"Shell","level":"low"}},"event":{"doc_id":"e1"}}`
	for r, err := range Read(strings.NewReader(finding), Options{}) {
		if err != nil || r.Former == nil || r.Former.ExternalID != "e1" || r.Alert.ExternalID != "e1/r7" {
			t.Errorf("got %+v, formerly %+v, %v", r.Alert, r.Former, err)
		}
	}
}

func TestRecordWithStricterLabelIsNewButStaysErased(t *testing.T) {
	read := func(observable string) federation.Record {
		text := plainRecords["thehive"] + `,"source":"mail","tlp":2,"observables":[{"tlp":` + observable + `}]}`
		for r, err := range Read(strings.NewReader(text), Options{}) {
			if err != nil || r.Alert == nil {
				t.Fatalf("%s: %v, %v", text, err, r.Refused)
			}
			if record, err := r.Alert.Record("", time.Time{}); err == nil && record.Former != nil {
				return record
			}
		}
		t.Fatalf("%s has no former record", text)
		return federation.Record{}
	}
	stored := read("2")
	finding := federation.Finding{}.With(stored, "1", time.Time{})
	for observable, want := range map[string]bool{"1": true, "2": true, "3": false, "4": false} {
		r := read(observable)
		if finding.Has(r) != want || finding.Has(*r.Former) != want || r.Former.ErasureKey() != stored.ErasureKey() {
			t.Errorf("observable with tlp %s: got %+v, formerly %+v, want known = %t", observable, r, r.Former, want)
		}
	}
}

// testdata/former/corrected.txt has the ID and the hash of each record of corrected.log in version 0.3.0.
func TestCorrectedRecordsKeepFingerprintsOfVersion030(t *testing.T) {
	log, err := os.ReadFile("testdata/former/corrected.log")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/former/corrected.txt")
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for line := range strings.Lines(string(log)) {
		r := Convert([]byte(line), Options{})
		if r.Former == nil {
			t.Fatalf("%s has no former alert: %+v", line, r)
		}
		former, err := r.Former.Record("", time.Time{})
		if err != nil || !strings.HasPrefix(r.Alert.Former, former.ID) {
			t.Fatalf("%s has the fingerprint %q: %v", line, r.Alert.Former, err)
		}
		fmt.Fprintf(&got, "%.12s %.12s\n", former.ID, former.Hash)
	}
	if diff := gocmp.Diff(string(want), got.String()); diff != "" {
		t.Error(diff)
	}
}

// The code of version 0.4.0 has computed the fingerprints. Records without a time have none.
func TestCorrectedRecordsKeepFingerprintsOfVersion040(t *testing.T) {
	log, err := os.ReadFile("../../../e2e/released/testdata/inputs/records/firewalls.log")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"1b7e25e56cff", "45dc16cfccb8", "", "274939d19419", "280648218b8a", "2bee6c9713e1",
		"b5ffd76579bd", "60d38d7c64c9", "", "f7cfd14e56f7", "edee6061de3b",
	}
	var got []string
	for line := range strings.Lines(string(log)) {
		n := onlyRecord(t, line).Alert
		if strings.Contains(n.Description, federation.PossibleProxy) { // its newest former reading is that of 0.6.0
			n.Former = n.Older[0]
		}
		got = append(got, prefix(n.Former, 12))
	}
	if diff := gocmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// The code of version 0.5.0 has computed testdata/former/corrected050.txt: hashes of its own and its older fingerprints.
func TestCorrectedRecordsKeepFingerprintsOfVersion050(t *testing.T) {
	log, errLog := os.ReadFile("testdata/former/corrected050.log")
	released, err := os.ReadFile("testdata/former/corrected050.txt")
	if err := cmp.Or(errLog, err); err != nil {
		t.Fatal(err)
	}
	want := slices.Collect(strings.Lines(string(released)))
	for i, line := range slices.Collect(strings.Lines(string(log))) {
		n := onlyRecord(t, line).Alert
		var got []string
		for _, fingerprint := range append(n.Older, n.Former) {
			got = append(got, fmt.Sprintf("%.6x", sha256.Sum256([]byte(fingerprint))))
		}
		if missing := lacking(got, strings.Fields(want[i])); len(missing) > 0 {
			t.Errorf("%s lacks %v", line, missing)
		}
	}
}

func TestFormerValuesOnlyRaiseSeverity(t *testing.T) {
	const (
		virus = "CEF:0|Acme|AV|1|100|Test file found|8|dhost=lab-1 MalwareName=EICAR"
		nat   = "CEF:0|Palo Alto Networks|LF|2|THREAT|virus|5|PanOSThreatID=Worm(1) dvchost=pa1 dst=192.0.2.1 " +
			"destinationTranslatedAddress=10.1.0.7"
		proxy = "logid=1 type=utm subtype=ips attack=Injection srcip=10.1.0.2 dstip=10.1.0.7 forwardedfor=203.0.113.10"
		logon = `{"composite_id":"c","severity":70,"name":"Logon","source_endpoint_address_ip4":"203.0.113.5"}`
	)
	for _, c := range []struct {
		record            string
		rule              federation.NewMuteRule
		isShown, isRaised bool
	}{
		{virus, federation.NewMuteRule{Title: "Test file found"}, false, true},
		{virus, federation.NewMuteRule{Title: "EICAR"}, true, true},
		{virus, federation.NewMuteRule{Title: "Test file found", Asset: "lab-2"}, false, false},
		{"LEEF:1.0|Acme|AV|1|Test file found|VirusName=EICAR", federation.NewMuteRule{Title: "test*"}, false, true},
		{nat, federation.NewMuteRule{Source: "lf", Title: "virus", Asset: "pa1", IOC: "192.0.2.1"}, false, true},
		{nat, federation.NewMuteRule{IOC: "192.0.2.2"}, false, false},
		{proxy, federation.NewMuteRule{Asset: "10.1.0.2"}, false, true},
		{proxy, federation.NewMuteRule{Asset: "10.1.0.7"}, true, true},
		{logon, federation.NewMuteRule{Asset: "203.0.113.5"}, false, true},
		{logon, federation.NewMuteRule{Title: "Test*"}, false, false},
	} {
		rules := mute.Rules([]federation.MuteRule{{ID: "rule", NewMuteRule: c.rule}})
		a := onlyRecord(t, c.record).Alert.Alert("", time.Time{}).WithSeverity(federation.Medium)
		sets := func(s federation.Severity, later ...federation.SeverityRule) bool {
			rule := federation.SeverityRule{Source: c.rule.Source, Title: c.rule.Title, Asset: c.rule.Asset, IOC: c.rule.IOC, Set: s}
			return policyeffect.NewSeverityRules(append([]federation.SeverityRule{rule}, later...)).Severity(a) == s
		}
		lowest := federation.SeverityRule{Source: a.Source, Set: federation.Info}
		got := [...]bool{rules.Match(a) != "", sets(federation.Low), sets(federation.High), sets(federation.Low, lowest)}
		if want := [...]bool{c.isShown, c.isShown, c.isRaised, c.isRaised}; got != want {
			t.Errorf("%s, %v: muted, lowered, raised, exempt from a later rule: got %v, want %v", c.record, c.rule.Fields(), got, want)
		}
	}
}
