package sensor

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// ocsfRecord returns an OCSF finding with further fields.
func ocsfRecord(fields string) string {
	return `{"class_uid":2004,"severity_id":4,"finding_info":{"uid":"f","title":"t"},` + fields + `}`
}

func TestOCSFObservedAtIsLatestValidTime(t *testing.T) {
	for fields, want := range map[string]string{
		`"time":1767348000`:                                   "2026-01-02T10:00:00Z",
		`"time":1767348000000`:                                "2026-01-02T10:00:00Z",
		`"time":1767348000000000`:                             "2026-01-02T10:00:00Z",
		`"time":"2026-01-02T11:00:00+01:00"`:                  "2026-01-02T10:00:00Z",
		`"time":0,"time_dt":"2026-01-02T10:00:00.000Z"`:       "2026-01-02T10:00:00Z",
		`"time_dt":"2026-01-02T10:00:00.000Z"`:                "2026-01-02T10:00:00Z",
		`"time":1767348000000,"end_time":1767351600000`:       "2026-01-02T11:00:00Z",
		`"time":1767348000000,"end_time":1767344400000`:       "2026-01-02T10:00:00Z",
		`"time":1767348000000,"end_time":"not a time at all"`: "2026-01-02T10:00:00Z",
	} {
		if got := mapAlert(t, ocsfRecord(fields)).ObservedAt; got == nil || !got.Equal(*at(want)) {
			t.Errorf("%s: got %v, want %s", fields, got, want)
		}
	}
}

func TestOCSFFindingThatNeedsNoActionIsClosed(t *testing.T) {
	for fields, want := range map[string]bool{
		`"status_id":3`:                     true,
		`"status_id":4`:                     true,
		`"status_id":5`:                     true,
		`"status_id":"6"`:                   true,
		`"status":"Resolved"`:               true,
		`"status_id":0,"status":"archived"`: true,
		`"activity_id":3`:                   true,
		`"status_code":"PASS"`:              true,
		`"compliance":{"status":"Passed"}`:  true,
		`"compliance":{"status_id":1}`:      true,

		`"message":"x"`:                             false,
		`"status_id":1,"activity_id":1`:             false,
		`"status_id":2,"activity_id":2`:             false,
		`"status_id":99,"status":"Resolved?"`:       false,
		`"status_code":"FAIL"`:                      false,
		`"status_code":200`:                         false,
		`"compliance":{"status_id":3,"status":"x"}`: false,
	} {
		n := mapAlert(t, ocsfRecord(fields))
		if n.Closed != want || n.ExternalID != "f" {
			t.Errorf("%s: closed %t, ID %q", fields, n.Closed, n.ExternalID)
		}
	}
}

func TestOCSFReadsEvidencesMalwareAndVulnerabilities(t *testing.T) {
	sha256, md5 := strings.Repeat("0c", 32), strings.Repeat("0a", 16)
	n := mapAlert(t, ocsfRecord(`"evidences":[{"src_endpoint":{"ip":"10.0.0.1","hostname":"ws-1.own.example"},
		"dst_endpoint":{"ip":"203.0.113.1","hostname":"c2.evil.example"},"url":{"url_string":"http://c2.evil.example/x"},
		"process":{"file":{"hashes":[{"algorithm_id":3,"value":"`+sha256+`"}]}}},{"query":{"hostname":"dns.evil.example"}},"x"],
		"malware":[{"files":[{"hashes":[{"value":"`+md5+`"}]}],"cves":[{"uid":"CVE-2021-44228"}]}],
		"vulnerabilities":[{"cve":{"uid":"CVE-2024-3094"}}]`))
	expectAssets(t, n, "10.0.0.1", "ws-1.own.example")
	expectIOCs(t, n, "cve", "CVE-2021-44228", "cve", "CVE-2024-3094", "domain", "c2.evil.example", "domain", "dns.evil.example",
		"hash_md5", md5, "hash_sha256", sha256, "ip", "203.0.113.1", "url", "http://c2.evil.example/x")
}

func TestOCSFUsesSeverityNameIfNumberIsMissing(t *testing.T) {
	n := mapAlert(t, `{"class_uid":2004,"severity":"HIGH","finding_info":{"title":"t"}}`)
	if n.Severity != federation.High {
		t.Errorf("got %s", n.Severity)
	}
}
