package sensor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// essence returns the severity, the time, the assets and the IOCs of a record, or what else has become of it.
func essence(line string, o Options) string {
	r := Convert([]byte(line), o)
	switch {
	case r.Refused != nil:
		return "rejected"
	case r.Alert == nil:
		return "skipped"
	}
	at := "-"
	if r.Alert.ObservedAt != nil {
		at = r.Alert.ObservedAt.Format(time.TimeOnly)
	}
	return fmt.Sprint(r.Alert.Severity, " ", at, " ", r.Alert.AffectedAssets, iocValues(r.Alert))
}

// row returns a line of CSV with values at positions from 1.
func row(values map[int]string) string {
	cells := make([]string, slices.Max(slices.Collect(maps.Keys(values))))
	for position, value := range values {
		cells[position-1] = value
	}
	return strings.Join(cells, ",")
}

// panEvent is a log of Palo Alto. level runs from 1 to 5.
type panEvent struct {
	kind, subtype, src, dst, nat, xff, action, misc, threat, category, list string
	level                                                                   int
}

func (e panEvent) encodings() map[string]string {
	const local, iso = "2026/12/30 10:00:00", "2026-12-30T10:00:00.000000Z"
	word := []string{"informational", "low", "medium", "high", "critical"}[e.level-1]
	firewall := map[int]string{1: "1", 2: local, 4: "$kind", 5: "$sub", 7: local, 8: "$src", 9: "$dst", 11: "$nat", 31: "$act"}
	cloud := map[int]string{1: iso, 2: "007", 3: "$kind", 4: "$sub", 5: "10.2", 6: iso, 7: "$src", 8: "$dst", 10: "$nat", 28: "$act"}
	if e.kind == "TRAFFIC" {
		maps.Copy(firewall, map[int]string{32: "60", 33: "60", 35: "9", 49: "12", 97: "$list"})
		maps.Copy(cloud, map[int]string{29: "60", 30: "60", 31: "9", 91: "$list"})
	} else {
		maps.Copy(firewall, map[int]string{32: `"$misc"`, 33: "$threat", 34: "$cat", 35: word, 80: "$xff"})
		maps.Copy(cloud, map[int]string{29: "$misc", 30: "$threat", 31: word, 64: "$xff"})
	}
	if e.kind == "SYSTEM" {
		firewall = map[int]string{1: "1", 2: local, 4: "$kind", 5: "$sub", 7: local, 8: "vsys1", 9: "$threat", 13: "general", 14: word}
		cloud = map[int]string{1: iso, 2: "007", 3: "$kind", 4: "$sub", 5: "10.2", 6: iso, 7: "vsys1", 8: "$threat", 10: word}
	}
	if e.subtype == "url" {
		cloud[30] = "$cat"
	}
	const cef = "src=$src dst=$dst destinationTranslatedAddress=$nat act=$act cs2=$cat "
	const ofFirewall = `|$kind|$level|rt=Dec 30 2026 10:00:00 GMT request="$misc" PanXFFIP=$xff PanDstEDL=$list ` + cef
	const leef = "cat=$kind|Subtype=$sub|src=$src|dst=$dst|dstPostNAT=$nat|action=$act|URLCategory=$cat|" +
		"X-Forwarded-ForIP=$xff|DestinationEDL=$list|"
	all := map[string]string{
		"default": row(firewall), "CSV of the cloud": row(cloud),
		"CEF":       "CEF:0|Palo Alto Networks|PAN-OS|8.1|$sub" + ofFirewall + "cat=$threat",
		"newer CEF": "CEF:0|Palo Alto Networks|PAN-OS|10.2|$threat" + ofFirewall + "cat=$sub",
		"CEF of the cloud": "CEF:0|Palo Alto Networks|LF|2.0|$kind|$sub|" + fmt.Sprint(2*e.level-1) + "|dtz=UTC " + cef +
			"rt=Dec 30 2026 10:00:07 start=Dec 30 2026 10:00:00 request=$misc PanOSThreatID=$threat " +
			"PanOSX-Forwarded-ForIP=$xff PanOSDestinationEDL=$list",
		"LEEF": "LEEF:1.0|Palo Alto Networks|PAN-OS Syslog Integration|10.2|$threat|" + leef +
			`devTime=Dec 30 2026 10:00:00 GMT|Miscellaneous="$misc"|sev=$level`,
		"LEEF of the cloud": "LEEF:2.0|Palo Alto Networks|Next Generation Firewall|10.2|$threat|\t|" +
			strings.ReplaceAll(leef+"devTime="+iso+"|FileName=$misc|VendorSeverity="+word, "|", "\t"),
		"JSON": `{"DeviceSN":"007","LogType":"$kind","Subtype":"$sub","TimeGenerated":"` + iso + `","SourceAddress":"$src",` +
			`"DestinationAddress":"$dst","NATDestination":"$nat","Action":"$act","FileName":"$misc","ThreatID":"$threat",` +
			`"URLCategory":"$cat","VendorSeverity":"` + word + `","X-Forwarded-ForIP":"$xff","DestinationEDL":"$list"}`,
	}
	values := strings.NewReplacer("$kind", e.kind, "$sub", e.subtype, "$src", e.src, "$dst", e.dst, "$nat", e.nat, "$xff", e.xff,
		"$act", e.action, "$misc", e.misc, "$threat", e.threat, "$cat", e.category, "$list", e.list, "$level", fmt.Sprint(e.level))
	for name, text := range all {
		all[name] = values.Replace(text)
	}
	return all
}

func TestEachEncodingOfPaloAltoGivesSameAlert(t *testing.T) {
	t.Parallel()
	const own, foreign = "10.1.0.7", "203.0.113.9"
	attack := func(level int, src, dst, nat, xff string) panEvent {
		return panEvent{"THREAT", "vulnerability", src, dst, nat, xff, "alert", "login.php", "Overflow(90001)", "any", "", level}
	}
	outbound := func(subtype, action, misc, threat, category string, level int) panEvent {
		return panEvent{"THREAT", subtype, own, foreign, "0.0.0.0", "", action, misc, threat, category, "", level}
	}
	request := func(action, category string) panEvent {
		return outbound("url", action, "bad.example/a", "(9999)", category, 1)
	}
	traffic := func(action, list string) panEvent {
		return panEvent{kind: "TRAFFIC", subtype: "end", src: own, dst: foreign, action: action, threat: action, list: list, level: 1}
	}
	const both, withURL = " 10:00:00 [10.1.0.7] [203.0.113.9]", "medium 10:00:00 [10.1.0.7] [203.0.113.9 http://bad.example/a]"
	const query = "medium 10:00:00 [10.1.0.7] [bad.example]"
	for event, want := range map[panEvent]string{
		attack(1, foreign, own, "", ""):              "info" + both,
		attack(2, foreign, own, "", ""):              "low" + both,
		attack(3, foreign, own, "", ""):              "medium" + both,
		attack(4, foreign, "198.51.100.10", own, ""): "high" + both,
		attack(5, "10.1.0.2", own, "", foreign):      "critical 10:00:00 [10.1.0.2 10.1.0.7] [203.0.113.9]",

		outbound("spyware", "sinkhole", "bad.example", "Suspicious Domain(12000000)", "any", 3):       query,
		outbound("spyware", "drop", "", "Suspicious DNS Query (generic:bad.example)(4001)", "any", 3): query,
		outbound("spyware", "drop", "gate.php", "Beacon(4002)", "any", 3):                             "medium" + both,
		outbound("novel", "alert", "", "Novelty(4003)", "any", 2):                                     "low" + both,
		outbound("file", "alert", "a.png", "Image(52001)", "any", 2):                                  "skipped",

		{kind: "SYSTEM", subtype: "ha", threat: "split-brain", level: 5}:      "critical 10:00:00 [] []",
		{kind: "SYSTEM", subtype: "ha", threat: "link-change", level: 4}:      "skipped",
		outbound("wildfire", "alert", "a.exe", "Program(52020)", "benign", 5): "critical" + both,

		request("alert", "malware"):                   withURL,
		request("alert", "compromised-website"):       withURL,
		request("block-url", "mesh-urls"):             withURL,
		request("block-url", "gambling"):              "skipped",
		request("alert", "Allow-Antimalware-Updates"): "skipped",
		traffic("deny", "mesh-addresses"):             "low" + both,
		traffic("allow", "partners"):                  "skipped",
		traffic("deny", ""):                           "skipped",
	} {
		for name, line := range event.encodings() {
			for _, format := range []Format{Auto, "panos"} {
				if got := essence(line, Options{Format: format}); got != want {
					t.Errorf("%s as %s: %s: got %s, want %s", name, format, line, got, want)
				}
			}
		}
	}
}

func TestEachEncodingOfFortiGateGivesSameAlert(t *testing.T) {
	t.Parallel()
	const both, hash = " 10:00:00 [10.1.0.8] [203.0.113.9]", "44d88612fea8a8f36de82e1278abb02f"
	const withURL = "medium 10:00:00 [10.1.0.8] [bad.example 203.0.113.9 http://bad.example/a]"
	inCEF := map[string]string{"srcip": "src", "dstip": "dst", "action": "act", "hostname": "dhost", "url": "request", "type": "cat"}
	for event, want := range map[string]string{
		"type=utm subtype=ips attack=Probe severity=info":                               "info" + both,
		"type=utm subtype=virus virus=Worm crlevel=critical filehash=" + hash:           "critical 10:00:00 [10.1.0.8] [" + hash + " 203.0.113.9]",
		"type=utm subtype=webfilter cat=26 hostname=bad.example url=/a":                 withURL,
		"type=utm subtype=webfilter cat=192 action=blocked hostname=bad.example url=/a": withURL,
		"type=utm subtype=webfilter cat=19 action=blocked":                              "skipped",
		"type=utm subtype=dns cat=221 action=redirect qname=bad.example":                "medium 10:00:00 [10.1.0.8] [bad.example]",
		"type=utm subtype=app-ctrl action=pass":                                         "skipped",
		"type=utm subtype=novel":                                                        "medium" + both,
		"type=utm subtype=dlp action=block":                                             "medium" + both,
		"type=utm subtype=dlp action=log-only":                                          "skipped",
		"type=utm subtype=dlp action=log-only severity=critical":                        "critical" + both,
		"type=utm subtype=ssh crlevel=critical":                                         "critical" + both,
		"type=event subtype=wireless level=alert":                                       "high" + both,
		"type=event subtype=system level=critical":                                      "high" + both,
		"type=event subtype=vpn level=alert action=ssl-login-fail":                      "skipped",
		"type=traffic subtype=forward crlevel=critical":                                 "skipped",
		"type=event subtype=vpn":                                                        "skipped",
		"type=traffic subtype=forward action=deny":                                      "skipped",
		"type=traffic subtype=forward action=deny dstthreatfeed=mesh crlevel=high":      "medium" + both,
	} {
		line := "logid=1 eventtime=1798624800 srcip=10.1.0.8 dstip=203.0.113.9 " + event
		if !strings.Contains(event, " level=") {
			line += " level=warning"
		}
		cef, object := "CEF:0|Fortinet|Fortigate|v7|1|a b|7|", map[string]string{}
		for key, value := range pairs(line) {
			name, ok := inCEF[key]
			if !ok {
				name = "FTNTFGT" + key
			}
			cef, object[key] = cef+name+"="+value+" ", value
		}
		for text, format := range map[string]Format{
			line: Auto, cef: Auto, "<1>" + string(encodeFields(object, 0)): Auto,
			strings.ReplaceAll(cef, "FTNTFGT", "FortinetFortiGate"): "cef", strings.ReplaceAll(cef, "FTNTFGT", "ad."): "fortigate",
		} {
			if got := essence(text, Options{Format: format}); got != want {
				t.Errorf("%s: got %s, want %s", text, got, want)
			}
		}
	}
}

func TestVerdictOfFirewallDecidesWhetherRecordIsAlert(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`CEF:0|Palo Alto Networks|PAN-OS|11|url|THREAT|1|cs2=high-risk PanOSURLCatList="high-risk,malware"`: "medium",
		"CEF:0|Fortinet|Fortigate|v7|32002|login failed|7|FTNTFGTlogid=0100032002 cat=event:system":         "medium",
		"logid=0100032002 type=event subtype=system level=alert":                                            "medium",
		"logid=0100032001 type=event subtype=system level=information":                                      "skipped",
		"%FTD-1-430002: SrcIP: 10.1.0.7, URLCategory: Spyware and Adware":                                   "medium",
		"%FTD-1-430005: SHA_Disposition: Unknown, ThreatName: Invalid ID":                                   "skipped",
		"%FTD-1-430005: SHA_Disposition: Malware, ThreatName: Invalid ID":                                   "high",
	} {
		if got := essence(line, Options{}); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestCriticalEventOfFirewallIsAlertExceptForNoise(t *testing.T) {
	t.Parallel()
	const pan, day = "CEF:0|Palo Alto Networks|PAN-OS|10.2|", "2026/12/30 10:00:00"
	for _, c := range []struct{ line, critical, routine, title string }{
		{"CEF:0|Fortinet|Fortigate|v7|1|event:system|$|FTNTFGTlogid=1 FTNTFGTlogdesc=Disk failed", "6", "5", "Disk failed"},
		{"logid=1 type=traffic subtype=local level=$", "emergency", "error", "local"},
		{"logid=$ type=event level=alert logdesc=Failure", "0100032102", "0101039426", "Failure"},
		{pan + "auth|SYSTEM|$|cat=auth-fail msg=Failed", "5", "4", "auth-fail"},
		{pan + "general|SYSTEM|$|cat=general msg=Fan failed", "5", "4", "Fan failed"},
		{`{"LogType":"SYSTEM","LogSourceID":"7","LogTime":"` + day + `","EventName":"fan","VendorSeverity":"$"}`, "Critical", "High", "fan"},
		{row(map[int]string{1: "1", 2: day, 4: "GTP", 32: "GTP-in-GTP", 42: "$"}), "critical", "high", "GTP-in-GTP"},
		{row(map[int]string{1: "1", 2: day, 4: "SCTP", 43: "$"}), "critical", "high", "SCTP"},
		{"%ASA-$-106024: Memory exhausted", "2", "3", "Memory exhausted"},
		{"%FTD-2-$: Denied", "108003", "106001", "Denied"},
		{`log_type=Event log_component=HA priority=$ message="Peer lost"`, "Alert", "Warning", "Peer lost"},
		{"log_type=Event log_component=Appliance severity=$", "Critical", "Notice", "Appliance"},
		{"CEF:0|Example|Wall|1|traffic|Accept|$|cat=traffic", "9", "8", "Accept"},
		{"CEF:0|Example|Wall|1|1|Network event|$|act=accept", "Very-High", "5", "Network event"},
		{"LEEF:1.0|Example|Wall|1|Accept|sev=$", "9", "5", "Accept"},
	} {
		if got := outcomes(t, strings.ReplaceAll(c.line, "$", c.critical), Options{}); got != c.title {
			t.Errorf("%s with %s: got %s, want %s", c.line, c.critical, got, c.title)
		}
		if got := essence(strings.ReplaceAll(c.line, "$", c.routine), Options{}); got != "skipped" {
			t.Errorf("%s with %s: got %s, want skipped", c.line, c.routine, got)
		}
	}
}

func TestUnsureRecordOfFirewallIsAlert(t *testing.T) {
	t.Parallel()
	const leef = "LEEF:1.0|Palo Alto Networks|PAN-OS|1|Novel|cat=THREAT|Subtype=virus|"
	for _, line := range []string{
		"CEF:0|Palo Alto Networks|PAN-OS|1|7|Novel|5|", "CEF:0|Fortinet|FortiGate|1|7|Novel|5|",
		"CEF:0|Fortinet|FortiGate|1|7|Novel|5|FTNTFGTlogid=7", "CEF:0|Example|Guard|1|7|Novel|5|logid=7 type=event",
		`{"LogType":"Novel","DeviceSN":"7","TimeReceived":"2026-12-30T10:00:00Z"}`, "log_type=Novel log_component=a",
		leef + "Miscellaneous=a|cat=TRAFFIC", leef + `Miscellaneous="a|ThreatID=Other|"|sev=5`, leef + `Miscellaneous="|sev=5`,
	} {
		if got := outcomes(t, line, Options{}); got != "Novel" {
			t.Errorf("%s: got %s", line, got)
		}
	}
}

func TestOwnMappingPrecedesEncodingOfVendor(t *testing.T) {
	t.Parallel()
	const line = "CEF:0|Fortinet|Fortigate|v7|1|login failed|7|FTNTFGTlogid=1 cat=event:system"
	for _, keys := range []string{
		"format: cef, when: [deviceVendor], title: name",
		"format: own, title: what, encodings: [{when: [deviceVendor=Fortinet], fields: {What: name}}]",
	} {
		if got := outcomes(t, line, Options{Mappings: []*Mapping{readMapping(t, "{"+keys+"}")}}); got != "login failed" {
			t.Errorf("%s: got %s", keys, got)
		}
	}
}

func TestInvalidEncodingNamesItsMistake(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"encodings: [{fields: {a: b}}]":        "encodings.when",
		"encodings: [{if: [a]}]":               `unknown key "if"`,
		"fields: [a]":                          "fields must be an object",
		"fields: {a: {from: b, pattern: '('}}": "invalid pattern",
		"connection: {source: a}":              `unknown key "source"`,
	} {
		if _, err := ReadMapping(strings.NewReader("format: doors\ntitle: what\n" + key)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", key, err, want)
		}
	}
}
