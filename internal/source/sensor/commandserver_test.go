package sensor

import (
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestContactOfOwnHostWithCommandServerIsHighAtEachFirewall(t *testing.T) {
	records := map[string][]string{
		"fortigate": {
			`eventtime=1796119200 logid=1501054601 type=utm subtype=dns level=warning srcip=CLIENT msg=Botnet botnetdomain=c2.example`,
			`eventtime=1796119200 logid=1700062300 type=utm subtype=ssl level=warning srcip=CLIENT dstip=203.0.113.6 msg="Certificate blocklisted"`,
			`CEF:0|Fortinet|Fortigate|7|1|utm:dns|4|rt=1796119200000 FTNTFGTlogid=1 FTNTFGTsubtype=dns src=CLIENT FTNTFGTbotnetip=203.0.113.6`,
			`eventtime=1796119200 logid=0419016384 type=utm subtype=ips severity=medium srcip=CLIENT attack=Mirai.Botnet`,
		},
		"panos": {
			`Dec  1 10:00:00 pa-1 1,2026/12/01 10:00:00,01,THREAT,url,1,2026/12/01 10:00:00,CLIENT,203.0.113.61,,,out,,,web-browsing,vsys1,trust,untrust,e2,e1,fwd,,1,1,50000,80,0,0,0x0,tcp,alert,"c2.example/a",(9999),command-and-control,informational`,
		},
		"ciscoftd": {
			`2026-12-01T10:00:00Z ftd-1 %FTD-1-430002: SrcIP: CLIENT, DstIP: 203.0.113.62, IPReputationSICategory: CnC`,
		},
		"ciscoasa": {
			`2026-12-01T10:00:00Z asa-1 %ASA-4-338004: Dynamic filter monitored blacklisted TCP traffic from inside:CLIENT/5000 to outside:203.0.113.6/80, threat-level: moderate`,
		},
		"sophos": {
			`timestamp="2026-12-01T10:00:00+0000" log_type="Content Filtering" log_component="HTTP" src_ip=CLIENT http_category="Command & Control"`,
		},
		"cef": {
			`CEF:0|Acme|Wall|1|1|Communication with C&C site|4|rt=1796119200000 src=CLIENT`,
			`CEF:0|Acme|Wall|1|1|Suspected Botnet responder blocked|4|rt=1796119200000 src=CLIENT`,
			`CEF:0|Acme|Wall|1|1|Callback|4|rt=1796119200000 cat=CnC src=CLIENT`,
		},
		"leef": {
			`LEEF:2.0|Acme|Wall|1|Request|^|devTime=1796119200000^cat=Botnet^sev=4^src=CLIENT`,
		},
	}
	for _, m := range builtIn() {
		if isFirewall := m.Line != nil && m.Title.isSet() && !m.Carries.isSet(); isFirewall && records[m.Format] == nil {
			t.Errorf("the test has no record of %s", m.Format)
		}
		for _, record := range records[m.Format] {
			for client, want := range map[string]federation.Severity{"10.1.0.7": federation.High, "198.51.100.7": federation.Medium} {
				text := strings.Replace(record, "CLIENT", client, 1)
				if r := onlyRecord(t, text); r.Alert == nil || r.Alert.Severity != want {
					t.Errorf("%s: got %+v, want %s", text, r.Alert, want)
				}
			}
		}
	}
}

func TestSiteBehindWebProxyIsIOCInEachFormat(t *testing.T) {
	records := map[Format]string{
		"suricata":      `{"timestamp":"2026-12-01T10:00:00Z","event_type":"alert","alert":{"signature":"A","severity":1},"src_ip":"10.1.0.7","dest_ip":"10.1.0.80","dest_port":PORT,"http":{"hostname":"c2.example","url":"/a"}}`,
		"ocsf":          `{"class_uid":2004,"time":1796119200000,"severity_id":3,"finding_info":{"title":"A"},"evidences":[{"src_endpoint":{"ip":"10.1.0.7"},"dst_endpoint":{"ip":"10.1.0.80","port":PORT},"url":{"url_string":"http://c2.example/a"}}]}`,
		"cef":           `CEF:0|Acme|Wall|1|1|Worm|7|rt=1796119200000 src=10.1.0.7 dst=10.1.0.80 dpt=PORT dhost=c2.example request=http://c2.example/a`,
		"leef":          `LEEF:2.0|Acme|Wall|1|Worm|^|devTime=1796119200000^src=10.1.0.7^dst=10.1.0.80^dstPort=PORT^url=http://c2.example/a`,
		"elastic":       `{"@timestamp":"2026-12-01T10:00:00Z","kibana.alert.rule.name":"A","source":{"ip":"10.1.0.7"},"destination":{"ip":"10.1.0.80","port":PORT},"url":{"domain":"c2.example","full":"http://c2.example/a"}}`,
		"wazuh5":        `{"@timestamp":"2026-12-01T10:00:00Z","wazuh":{"rule":{"title":"A"}},"source":{"ip":"10.1.0.7"},"destination":{"ip":"10.1.0.80","port":PORT},"url":{"domain":"c2.example","full":"http://c2.example/a"}}`,
		"securityonion": `{"sigma_level":"low","rule":{"name":"A"},"event_data":{"source":{"ip":"10.1.0.7"},"destination":{"ip":"10.1.0.80","port":PORT},"url":{"domain":"c2.example","full":"http://c2.example/a"}}}`,
		"splunk":        `{"search_name":"A","_time":1796119200,"src":"10.1.0.7","dest":"10.1.0.80","dest_port":PORT,"url":"http://c2.example/a"}`,
		"wazuh":         `{"timestamp":"2026-12-01T10:00:00Z","rule":{"level":7,"description":"A"},"data":{"srcip":"10.1.0.7","dstip":"10.1.0.80","dstport":"PORT","url":"http://c2.example/a"}}`,
		"fortigate":     `eventtime=1796119200 logid=1 type=utm subtype=ips attack=Worm srcip=10.1.0.7 dstip=10.1.0.80 dstport=PORT hostname=c2.example url=/a`,
		"ciscoftd":      `2026-12-01T10:00:00Z ftd-1 %FTD-1-430005: SrcIP: 10.1.0.7, DstIP: 10.1.0.80, DstPort: PORT, ThreatName: Worm, URI: http://c2.example/a`,
		"sophos":        `timestamp="2026-12-01T10:00:00+0000" log_type=Anti-Virus log_component=HTTP log_subtype=Virus virus=Worm src_ip=10.1.0.7 dst_ip=10.1.0.80 dst_port=PORT url=http://c2.example/a`,
		"panos":         `Dec  1 10:00:00 pa-1 1,2026/12/01 10:00:00,01,THREAT,spyware,1,2026/12/01 10:00:00,10.1.0.7,10.1.0.80,,,out,,,web-browsing,vsys1,trust,untrust,e2,e1,fwd,,1,1,50000,PORT,0,0,0x0,tcp,alert,"c2.example/a",Worm(1),any,high`,
	}
	for _, m := range builtIn() {
		if m.Connection.Server.isSet() && records[Format(m.Format)] == "" {
			t.Errorf("the test has no record of %s", m.Format)
		}
	}
	for name, record := range records {
		n := onlyRecord(t, strings.Replace(record, "PORT", proxyPort, 1)).Alert
		if !slices.Equal(n.AffectedAssets, []string{"10.1.0.7"}) || !slices.Equal(iocValues(n), []string{"c2.example", "http://c2.example/a"}) {
			t.Errorf("%s with a proxy: got %s", name, summarise(n))
		}
		n = onlyRecord(t, strings.Replace(record, "PORT", "80", 1)).Alert
		// In Wazuh, each complete URL is an IOC.
		if !slices.Contains(n.AffectedAssets, "10.1.0.80") || len(n.IOCs.Items) > 0 && name != Wazuh {
			t.Errorf("%s with a web server: got %s", name, summarise(n))
		}
	}
}

func TestRequestedNamesAreRead(t *testing.T) {
	for _, c := range [][2]string{
		{`{"timestamp":"2026-12-01T10:00:00Z","event_type":"alert","alert":{"signature":"A","severity":1},"src_ip":"10.1.0.7","dest_ip":"10.1.0.80","http":{"hostname":"c2.example","url":"http://c2.example/a"}}`, "url: http://c2.example/a"},
		{`{"timestamp":"2026-12-01T10:00:00Z","event_type":"alert","alert":{"signature":"A","severity":1},"src_ip":"10.1.0.7","dest_ip":"10.1.0.80","http":{"hostname":"c2.example","url":"c2.example:443","http_method":"CONNECT"}}`, "domain: c2.example"},
		{`{"timestamp":"2026-12-01T10:00:00Z","event_type":"alert","alert":{"signature":"A","severity":1},"src_ip":"10.1.0.7","dest_ip":"10.1.0.80","app_proto":"tls","app_proto_orig":"http","tls":{"sni":"c2.example"}}`, "domain: c2.example"},
		{`{"timestamp":"2026-12-01T10:00:00Z","event_type":"alert","alert":{"signature":"A","severity":1},"src_ip":"10.1.0.7","dest_ip":"203.0.113.6","quic":{"sni":"c2.example"}}`, "domain: c2.example"},
		{`{"@timestamp":"2026-12-01T10:00:00Z","kibana.alert.rule.name":"A","url.domain":"c2.example"}`, "domain: c2.example"},
		{`{"@timestamp":"2026-12-01T10:00:00Z","kibana.alert.rule.name":"A","threat":{"enrichments":[{"matched":{"atomic":"c2.example"}}]}}`, "domain: c2.example"},
		{`CEF:0|Acme|Wall|1|1|Worm|7|rt=1796119200000 src=10.1.0.7 dst=10.1.0.80 dpt=8080 dhost=c2.example requestMethod=CONNECT`, "domain: c2.example"},
		{`{"search_name":"A","result":{"_time":1796119200,"query":"c2.example"}}`, "domain: c2.example"},
		{`{"search_name":"A","_time":1796119200,"host":"db-1","query":"drop table a"}`, "assets: db-1"},
		{`{"title":"A","type":"t","source":"s","sourceRef":"1","date":1796119200000,"observables":[{"dataType":"hostname","data":"ws-1"}]}`, "assets: ws-1"},
	} {
		if got := summarise(onlyRecord(t, c[0]).Alert); !strings.Contains(got, c[1]+"\n") {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}
