package sensor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// eachCarrier calls test with a function that reads a record inside an alert, for each carrier of [carriers]. That
// function returns nil if the carrier cannot have the record.
func eachCarrier(t *testing.T, test func(inside func(record string) *federation.NewAlert)) {
	t.Helper()
	for name, forms := range carriers {
		for _, outer := range forms {
			test(func(record string) *federation.NewAlert {
				if !canCarry(outer, record) {
					return nil
				}
				r := Convert([]byte(wrap(outer, record)), Options{Format: name})
				if r.Alert == nil {
					t.Fatalf("%s: %+v", wrap(outer, record), r)
				}
				return r.Alert
			})
		}
	}
}

func keyOf(n *federation.NewAlert) string { return n.Alert("", time.Time{}).MatchKey }

func TestRecordsThatAreTwoAlertsStayTwoInEachCarrier(t *testing.T) {
	records := sampleRecords(t)
	eachCarrier(t, func(inside func(string) *federation.NewAlert) {
		byKey := map[string]string{}
		for _, record := range records {
			n := inside(record)
			if n == nil {
				continue
			}
			bare := Convert([]byte(record), Options{}).Alert
			if !strings.Contains(n.Description, bare.Title) {
				t.Errorf("%.200s: the description lacks %q", n.RawLog, bare.Title)
			}
			if other, ok := byKey[keyOf(n)]; ok && keyOf(Convert([]byte(other), Options{}).Alert) != keyOf(bare) {
				t.Errorf("%.200s joins the alert for %.200s", n.RawLog, other)
			}
			byKey[keyOf(n)] = record
		}
	})
}

func TestClosedRecordAddsNoSeverityInEachCarrier(t *testing.T) {
	const defender = `{"id":"c","title":"Stealer","status":"STATUS","severity":"high","createdDateTime":"2026-12-01T10:00:00Z",` +
		`"evidence":[{"deviceDnsName":"pc-2.corp"}]}`
	closed := slices.DeleteFunc(append(sampleRecords(t), strings.Replace(defender, "STATUS", "resolved", 1)),
		func(record string) bool { return !Convert([]byte(record), Options{}).Alert.Closed })
	eachCarrier(t, func(inside func(string) *federation.NewAlert) {
		alone := inside("{}")
		if open := inside(strings.Replace(defender, "STATUS", "new", 1)); open.Severity != federation.High || open.Inner.Incident != "c" {
			t.Errorf("%s: got %s and %+v", open.RawLog, open.Severity, open.Inner)
		}
		for _, record := range closed {
			if n := inside(record); n != nil && (n.Severity != alone.Severity || n.Closed || !n.Inner.Closed) {
				t.Errorf("%.300s: got %s and %+v, want %s", n.RawLog, n.Severity, n.Inner, alone.Severity)
			}
		}
	})
}

func TestNameOfThreatSeparatesAlerts(t *testing.T) {
	for _, form := range []string{
		ofWazuh + `"data":{"win":{"eventdata":{"threat Name":"NAME"}}}}`,
		`{"kibana.alert.rule.name":"Outer","winlog":{"event_data":{"Threat Name":"NAME"}}}`,
		`{"sigma_level":"low","rule":{"name":"Outer"},"event_data":{"winlog":{"event_data":{"Threat Name":"NAME"}}}}`,
		`{"search_name":"Outer","result":{"Threat_Name":"NAME"}}`,
		wrap(carriers["splunk"][0], ofWazuh+`"data":{"win":{"eventdata":{"threat Name":"NAME"}}}}`),
	} {
		toolbar := onlyRecord(t, strings.Replace(form, "NAME", "PUA:Win32/Toolbar", 1))
		ransom := onlyRecord(t, strings.Replace(form, "NAME", "Ransom:Win32/Locker", 1))
		if keyOf(toolbar.Alert) == keyOf(ransom.Alert) || !strings.Contains(ransom.Alert.Description, "Ransom:Win32/Locker") {
			t.Errorf("%s: got %+v", form, ransom.Alert)
		}
		if ransom.Former == nil || strings.Contains(ransom.Former.Description, "threat Ransom") {
			t.Errorf("%s: version 0.6.0 reads %+v", form, ransom.Former)
		}
	}
}

func TestLongDescriptionKeepsInnerTitle(t *testing.T) {
	long := strings.Repeat("x", federation.MaxDescription)
	n := onlyRecord(t, ofWazuh+`"full_log":"`+long+`","data":`+beacon+`}`).Alert
	if !strings.HasSuffix(n.Description, "\nsuricata ET MALWARE Beacon") {
		t.Errorf("the description ends with %q", n.Description[len(n.Description)-50:])
	}
}

func TestRequestForNameOfAgentKeepsAgent(t *testing.T) {
	query := strings.Replace(beacon, `"flow_id":7`, `"dns":{"rrname":"ws.example.org"}`, 1)
	n := onlyRecord(t, ofWazuh+`"agent":{"id":"7","name":"ws.example.org"},"data":`+query+`}`).Alert
	if !slices.Contains(n.AffectedAssets, "ws.example.org") {
		t.Errorf("got the assets %v", n.AffectedAssets)
	}
}
