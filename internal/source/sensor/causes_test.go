package sensor

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// results returns the results of all records of a text, in the lines of [summarise].
func results(t *testing.T, text string, o Options) string {
	t.Helper()
	var b strings.Builder
	for r, err := range Read(strings.NewReader(text), o) {
		switch {
		case err != nil:
			t.Fatal(err)
		case r.Refused != nil:
			fmt.Fprintf(&b, "rejected: %v\n", r.Refused)
		case r.Skipped != "":
			fmt.Fprintf(&b, "skipped: %s\n", r.Skipped)
		default:
			fmt.Fprintf(&b, "%swarning: %s\n", summarise(r.Alert), r.Warning)
		}
	}
	return b.String()
}

// checkResults checks that the results contain each wanted text. A text after an exclamation mark must be absent.
func checkResults(t *testing.T, text string, o Options, want ...string) {
	t.Helper()
	got := results(t, text, o)
	for _, w := range want {
		if part, isAbsent := strings.CutPrefix(w, "!"); strings.Contains(got, part) == isAbsent {
			t.Errorf("want %q in:\n%s", w, got)
		}
	}
}

func TestRecordsOfProductsAreReadCorrectly(t *testing.T) {
	const (
		cef    = "CEF:0|Acme|Guard|1|7|Attack|8|"
		eve    = `{"event_type":"alert","alert":{"signature":"Beacon","severity":1}}`
		falcon = `{"metadata":{"offset":4,"eventType":"%s"},"event":{%s}}`
		wazuh  = `{"id":"1.0","agent":{"id":"001","name":"pc-1"},"rule":{"id":"7","level":%s,"description":"Shell"}%s}`
		ten    = "time: 2026-01-02T10:00:00Z"
	)
	hash := strings.Repeat("ab", 32)
	defender := func(evidence string) string {
		return `{"title":"Odd","severity":"high","createdDateTime":"2026-01-02T10:00:00Z","evidence":[` + evidence + `]}`
	}
	finding := func(level, dataset string) string {
		return `{"wazuh":{"rule":{"id":"r7","title":"File","level":"` + level + `"}},"event":{"doc_id":"e1","dataset":"` +
			dataset + `"},"file":{"name":"a.txt","hash":{"sha256":"` + hash + `"}},"process":{"real_user":{"name":"ann"}}}`
	}
	image := func(folder string) string {
		return defender(`{"imageFile":{"fileName":"cmd.exe","filePath":"` + folder + `","sha256":"` + hash + `"}}`)
	}
	for name, c := range map[string][]string{
		"own server in a URL":  {cef + "src=203.0.113.9 request=http://10.1.0.10:81/a.php", "10.1.0.10", "!url:", "203.0.113.9"},
		"system program":       {image(`C:\\Windows\\System32`), "!sha256:", "program hash " + hash},
		"its name elsewhere":   {image(`C:\\Users\\ann`), "sha256: " + hash},
		"system program in Go": {fmt.Sprintf(wazuh, "9", `,"data":{"image":"/usr/bin/curl","sha256":"`+hash+`"}`), "!sha256:"},
		"accounts":             {cef + `suser=ann duser=NT AUTHORITY\\SYSTEM dhost=N/A`, "assets: ann\n", "!url"},
		"logon domain":         {defender(`{"accountName":"ann","domainName":"ad.acme.example"}`), "assets: ann\n", "!domain:"},
		"long and own names":   {cef + "sourceAddress=203.0.113.5 AcmeFileSHA256=" + hash, "ip: 203.0.113.5", "sha256: " + hash},
		"own host":             {cef + "shost=pc-1.acme.example", "assets: pc-1.acme.example\n"},
		"foreign host":         {cef + "src=203.0.113.5 shost=bad.example", "domain: bad.example"},
		"pod": {
			`{"rule":"Shell","priority":"Error","output":"x","output_fields":{"k8s.ns.name":"shop","k8s.pod.name":"api-7"}}`,
			"assets: shop/api-7\n",
		},
		"JSON in a string": {
			`{"SystemAlertId":"1","AlertName":"Odd","Entities":"[{\"Type\":\"ip\",\"Address\":\"203.0.113.5\"}]"}`,
			"ip: 203.0.113.5",
		},
		"variable in a title": {
			`{"search_name":"Malware on $dest$ $x$","dest":"fs.acme.example","host":"splunk-1"}`,
			"title: Malware on fs.acme.example $x$\n", "assets: fs.acme.example\n",
		},
		"number as title":      {"LEEF:1.0|Acme|Wall|1|295|cat=Port scan", "title: Port scan\n"},
		"repeated Wazuh ID":    {fmt.Sprintf(wazuh, "9", ""), "id: 1.0/7/001\n"},
		"repeated Falcon ID":   {fmt.Sprintf(falcon, "DetectionSummaryEvent", `"DetectId":"d","Severity":5`), "id: d/4\n", "critical"},
		"severity up to 100":   {fmt.Sprintf(falcon, "XdrDetectionSummaryEvent", `"Name":"Odd","Severity":5`), "severity: info"},
		"score":                {fmt.Sprintf(falcon, "IncidentSummaryEvent", `"IncidentType":1,"FineScore":9.6`), "critical"},
		"other event_type":     {`{"event_type":"threat","hostname":"pc-1"}`, "rejected: no format fits"},
		"severe traffic":       {"CEF:0|Acme|Guard|1|7|Traffic to a C2 server|8|", "title: Traffic"},
		"routine traffic":      {"CEF:0|Acme|Guard|1|7|Traffic allowed|1|", "skipped"},
		"security finding":     {`{"class_uid":2001,"severity_id":5,"state_id":4,"finding":{"title":"Miner"}}`, "Miner", "closed"},
		"named zone":           {cef + "rt=Jan 02 2026 11:00:00 CET", ten},
		"zone with offset":     {cef + "rt=Jan 02 2026 11:00:00.000 GMT+01:00", ten},
		"unreadable time":      {cef + "rt=yesterday", "!time: 2", `warning: cannot read rt "yesterday"`},
		"next time":            {cef + "rt=yesterday end=1767348000", ten, "warning: \n"},
		"odd severity":         {fmt.Sprintf(wazuh, `"x"`, ""), "severity: medium", "cannot read rule.level"},
		"no Suricata severity": {`{"event_type":"alert","alert":{"signature":"x"}}`, "medium", "cannot read alert.severity"},
		"odd OCSF fields": {
			`{"class_uid":2004,"severity_id":7,"time":"noon","finding_info":{"title":"t"}}`,
			`cannot read severity_id "7"`, `cannot read time "noon"`,
		},
		"unknown severity":   {"CEF:0|Acme|Guard|1|7|Attack|loud|", "severity: medium", `cannot read severity "loud"`},
		"line ends of CR":    {"Time,Door\r1,Vault\r", "rejected: the lines end with CR"},
		"odd type":           {fmt.Sprintf(wazuh, "9", `,"syscheck":[]`), "title: Shell", "cannot read syscheck"},
		"traditional header": {"<134>Jan  2 2026 10:00:00 fw-1 guard[7]: " + cef, ten, "assets: fw-1\n"},
		"empty signature":    {"CEF:0|Acme|Guard|||Attack|8|", "title: Attack"},
		"LEEF from rsyslog":  {"fw-1 LEEF: 1.0|Acme|Wall|1|Scan|sev=9#011src=203.0.113.5", "critical", "ip: 203.0.113.5"},
		"LEEF with spaces":   {"LEEF:1.0|Acme|Wall|1|Scan|sev=9 src=203.0.113.5", "critical", "ip: 203.0.113.5"},
		"Snort 3": {
			`01/02-10:00:00.0 [**] [1:7:1] "Shell" [**] [Priority: 1] [AppID: HTTP] {TCP} 203.0.113.5:1 -> 10.0.0.9:80`,
			"title: Shell\n",
		},
		"Snort in syslog": {
			"Jan  2 2026 10:00:00 ids snort[7]: [1:7:1] Scan [Classification: Misc] [Priority: 2] {TCP} 10.0.0.1:1 -> 10.0.0.9:8",
			"title: Scan\n", ten,
		},
		"user of sudo":          {fmt.Sprintf(wazuh, "9", `,"data":{"srcuser":"ann","dstuser":"root"}`), "ann, pc-1, root\n"},
		"guessed user":          {fmt.Sprintf(wazuh, "9", `,"data":{"srcuser":"oracle"}`), "assets: pc-1\n"},
		"two rules, one event":  {finding("low", "av"), "id: e1/r7\n", "assets: ann\n", "sha256: " + hash},
		"changed file":          {finding("medium", "wazuh.fim"), "title: File", "!sha256:"},
		"severely changed file": {finding("high", "wazuh.fim"), "sha256: " + hash},
		"batch of osquery":      {`{"diffResults":{"added":[{"pid":"1"}]},"hostname":"pc-1","unixTime":1}`, "skipped: osquery"},
		"correlation of Falcon": {
			`{"composite_id":"c:ngsiem:1","name":"Scan","severity":50,"source_ips":["203.0.113.5"],` +
				`"destination_hosts":["nas.acme.local"]}`, "ip: 203.0.113.5", "assets: nas.acme.local\n",
		},
		"own source of Falcon": {
			`{"composite_id":"c:ngsiem:1","name":"Scan","severity":50,"source_hosts":["pc-1.acme.example"]}`,
			"assets: pc-1.acme.example\n",
		},
		"search without a name": {
			`{"result":{"count":"8"},"sid":"scheduler_7","results_link":"https://splunk.example/7","search_name":null}`,
			"title: scheduler_7\n",
		},
		"record in such a search": {`{"sid":"7","results_link":"x","result":{"_raw":` + eve + `}}`, "title: Beacon"},
		"notable as text": {
			`{"_serial":"4","_raw":"1767348000.000, search_name=\"Use of \\\"su\\\", dest=\\\"x\\\"\", src=\"203.0.113.5\", ` +
				`user=\"ACME\\\\ann\", user=\"bob\", annotations.mitre_attack.mitre_technique_id=\"T1110\""}`,
			`title: Use of "su", dest="x"`, ten, "ip: 203.0.113.5", `assets: ACME\ann, bob` + "\n", "techniques: T1110",
		},
		"second envelope": {`{"event":{"kind":"x"},"log":` + eve + `}`, "title: Beacon"},
		"joined objects":  {eve + eve + " " + strings.Replace(eve, "Beacon", "Last", 1), "Beacon", "Last", "!rejected"},
		"page of TAXII": {
			`{"more":false,"objects":[{"type":"indicator","spec_version":"2.1","id":"i",` +
				`"pattern":"[ipv4-addr:value = '203.0.113.5/32']"}]}`, "ip: 203.0.113.5\n",
		},
	} {
		t.Run(name, func(t *testing.T) { checkResults(t, c[0], Options{}, c[1:]...) })
	}
}

func TestOwnDomainsAndZoneApplyToBuiltInFormats(t *testing.T) {
	o := Options{Zone: time.FixedZone("", 3600)}
	if !o.AddHome("*.Acme.example") || o.AddHome("not a domain") {
		t.Fatalf("domains: %v", o.Domains)
	}
	checkResults(t, "CEF:0|Acme|Guard|1|7|Attack|8|rt=Jan 02 2026 11:00:00 src=203.0.113.5 shost=notacme.example "+
		"dhost=www.acme.example request=https://www.acme.example/login", o,
		"time: 2026-01-02T10:00:00Z", "assets: www.acme.example\n", "domain: notacme.example", "!url:")
}

func mappingOptions(t *testing.T, text string) Options {
	t.Helper()
	m, err := ReadMapping(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return Options{Mappings: []*Mapping{m}}
}

func TestTablesOfSpreadsheetsGiveSameAlert(t *testing.T) {
	o := mappingOptions(t, "{format: doors, when: [Door], title: Door, observed_at: Time, "+
		"severity: {from: Risk, levels: {critical: 90, low: 0}}}")
	want := results(t, "Time,Door,Risk\n2026-01-02 12:00:00,Vault,93.5\n", o)
	for _, table := range []string{
		"Time;Door;Risk\n2.1.2026 12:00;Vault;93,5\n",
		",Time,Door,Risk\n0,2026-01-02 12:00:00,Vault,93.5\n",
		"Door report,,\n\nTime,Door,Risk\n2026-01-02 12:00:00,Vault,93.5\n",
		"Time;Door;Risk\n46024,5;Vault;93.5\n",
	} {
		if got := results(t, table, o); got != want {
			t.Errorf("%q:\n%s\nwant:\n%s", table, got, want)
		}
	}
}

func TestOwnMappingCanReadNotificationOfAlertmanagerAsOneRecord(t *testing.T) {
	checkResults(t, `{"receiver":"mesh","alerts":[{"labels":{}}],"commonLabels":{"alertname":"Full"}}`,
		mappingOptions(t, "{format: group, when: [receiver], title: commonLabels.alertname}"), "title: Full")
}
