package sensor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func iocsOf(pairs ...string) federation.IOCInput {
	var in federation.IOCInput
	for i := 0; i < len(pairs); i += 2 {
		in.Items = append(in.Items, federation.IOC{Type: federation.IOCType(pairs[i]), Value: pairs[i+1]})
	}
	return in
}

func at(s string) *time.Time {
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		panic(err)
	}
	t = t.UTC()
	return &t
}

// mapAlert maps a record that must be an alert.
func mapAlert(t *testing.T, record string) *federation.NewAlert {
	t.Helper()
	n, skipped, err := Map([]byte(record), Options{})
	if err != nil || n == nil {
		t.Fatalf("%s\nis no alert: %q, %v", record, skipped, err)
	}
	return n
}

func expectIOCs(t *testing.T, n *federation.NewAlert, pairs ...string) {
	t.Helper()
	if diff := cmp.Diff(iocsOf(pairs...).Items, n.IOCs.Items); diff != "" {
		t.Errorf("IOCs (-want +got):\n%s", diff)
	}
}

func expectAssets(t *testing.T, n *federation.NewAlert, assets ...string) {
	t.Helper()
	if !slices.Equal(n.AffectedAssets, assets) {
		t.Errorf("assets %q, want %q", n.AffectedAssets, assets)
	}
}

func TestMapConvertsSuricataWazuhOCSFAndNativeRecords(t *testing.T) {
	tests := []struct {
		name, in string
		want     federation.NewAlert
	}{
		{"Suricata: a connection to a command server",
			`{"timestamp":"2026-03-01T12:00:00.250000+0100","event_type":"alert","flow_id":1959620435402694,"src_ip":"10.1.2.3",
			"src_port":50000,"dest_ip":"203.0.113.9","dest_port":80,"proto":"TCP","app_proto":"http",
			"alert":{"action":"allowed","signature_id":7,"signature":"ET MALWARE X Checkin",
			"category":"Malware Command and Control Activity Detected","severity":1,
			"metadata":{"mitre_technique_id":["T1071_001","bad"],"cve":["CVE_2021_44228","CVE_2021_45046_CVE_2021_45105"]}},
			"http":{"hostname":"C2.Example.com","url":"/gate?x=1","http_user_agent":"evil/1"},
			"files":[{"sha256":"` + strings.Repeat("ab", 32) + `"}]}`,
			federation.NewAlert{
				Title: "ET MALWARE X Checkin", Severity: federation.Critical, Source: "suricata",
				Description: "TCP 10.1.2.3:50000 -> 203.0.113.9:80, over http, category Malware Command and Control Activity " +
					"Detected, sid 7, action allowed, at 2026-03-01T12:00:00.250000+0100",
				AffectedAssets: []string{"10.1.2.3"}, MitreTechniques: []string{"T1071.001"},
				ObservedAt: at("2026-03-01T11:00:00.25Z"), ExternalID: "2026-03-01T11:00:00.25Z/1959620435402694/7",
				IOCs: iocsOf("cve", "CVE-2021-44228", "cve", "CVE-2021-45046", "cve", "CVE-2021-45105",
					"domain", "c2.example.com", "hash_sha256", strings.Repeat("ab", 32),
					"ip", "203.0.113.9", "url", "http://c2.example.com/gate?x=1", "user_agent", "evil/1"),
			}},
		{"Suricata: an attack on a server of the site, whose name is an asset",
			`{"timestamp":"2026-03-01T12:00:00","event_type":"alert","src_ip":"198.51.100.4","src_port":50000,
			"dest_ip":"192.168.0.2","dest_port":80,
			"alert":{"signature":"ET WEB_SERVER Try","category":"Web Application Attack","severity":1},
			"http":{"hostname":"www.own.example","url":"/x","http_user_agent":"evil/1"}}`,
			federation.NewAlert{
				Title: "ET WEB_SERVER Try", Severity: federation.High, Source: "suricata",
				Description: "198.51.100.4:50000 -> 192.168.0.2:80, category Web Application Attack, " +
					"at 2026-03-01T12:00:00",
				AffectedAssets: []string{"192.168.0.2", "www.own.example"}, ObservedAt: at("2026-03-01T12:00:00Z"),
				IOCs: iocsOf("ip", "198.51.100.4", "user_agent", "evil/1"),
			}},
		{"Wazuh: a changed file",
			`{"timestamp":"2026-03-01T12:00:00.000+0000","id":"1772366400.99","manager":{"name":"wz"},
			"rule":{"level":12,"description":"Integrity checksum changed","id":"550","mitre":{"id":["T1565.001"]},
			"groups":["syscheck"]},"agent":{"id":"001","name":"web-01","ip":"10.0.0.5"},"data":{"srcip":"203.0.113.7"},
			"location":"syscheck","syscheck":{"path":"/etc/passwd","md5_after":"` + strings.Repeat("0a", 16) + `"}}`,
			federation.NewAlert{
				Title: "Integrity checksum changed", Severity: federation.High, Source: "wazuh",
				Description: "rule 550, level 12, group syscheck, agent web-01, location syscheck, path /etc/passwd, " +
					"at 2026-03-01T12:00:00.000+0000",
				AffectedAssets: []string{"10.0.0.5", "web-01"}, MitreTechniques: []string{"T1565.001"},
				ObservedAt: at("2026-03-01T12:00:00Z"), ExternalID: "wz/1772366400.99/550/001/1772366400000",
				IOCs: iocsOf("hash_md5", strings.Repeat("0a", 16), "ip", "203.0.113.7"),
			}},
		{"OCSF",
			`{"class_uid":2004,"severity_id":6,"time":1772366400250,"status_id":1,
			"metadata":{"product":{"name":"Guard","vendor_name":"Acme"}},
			"finding_info":{"uid":"f1","title":"Miner","desc":"A miner runs.","attacks":[{"technique":{"uid":"T1496"}},
			{"technique":{"uid":"T1059"},"sub_technique":{"uid":"T1059.004"}}]},
			"resources":[{"name":"vm-1.own.example","type":"VirtualMachine","ip":"198.51.100.9"}],
			"observables":[{"type_id":1,"value":"pool.example.org"},{"type_id":1,"value":"vm-1.own.example"},
			{"type_id":2,"value":"198.51.100.9"},{"type_id":2,"value":"203.0.113.80"},
			{"type_id":8,"value":"` + strings.Repeat("cd", 20) + `"},{"type_id":99,"value":"x"}]}`,
			federation.NewAlert{
				Title: "Miner", Severity: federation.Critical, Source: "guard", AssetType: "VirtualMachine",
				Description:    "A miner runs.\nfinding f1, product Acme Guard, at 2026-03-01T12:00:00.25Z",
				AffectedAssets: []string{"198.51.100.9", "vm-1.own.example"}, MitreTechniques: []string{"T1059.004", "T1496"},
				ObservedAt: at("2026-03-01T12:00:00.25Z"), ExternalID: "f1", Incident: true,
				IOCs: iocsOf("domain", "pool.example.org", "hash_sha1", strings.Repeat("cd", 20), "ip", "203.0.113.80"),
			}},
		{"native", `{"title":"t","severity":"Info","source":"me","iocs":["192.0.2.1"],"raw_log":{"a": 1},"external_id":"7",
			"closed":true,"tlp":"TLP:RED"}`,
			federation.NewAlert{
				Title: "t", Severity: federation.Info, Source: "me", IOCs: iocsOf("ip", "192.0.2.1"), RawLog: `{"a":1}`,
				ExternalID: "7", Closed: true, TLP: federation.TLPRed,
			}},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			got := mapAlert(t, tc.in)
			if tc.want.RawLog == "" {
				tc.want.RawLog = got.RawLog
				if !strings.HasPrefix(string(got.RawLog), "{\"") || strings.ContainsAny(string(got.RawLog), "\n\t") {
					t.Errorf("the raw log is not the record as compact JSON: %s", got.RawLog)
				}
			}
			if diff := cmp.Diff(&tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestAddressesAreClassifiedAsAssetIOCOrIgnored(t *testing.T) {
	home := []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8:1::/48")}
	tests := map[string]string{
		"10.0.0.1": "asset", "172.16.0.1": "asset", "192.168.1.1": "asset", "127.0.0.1": "asset", "169.254.1.1": "asset",
		"100.64.0.1": "asset", "fd00::1": "asset", "fe80::1": "asset", "fe80::1%eth0": "asset", "::1": "asset",
		"::ffff:10.0.0.1": "asset", "203.0.113.9": "asset", "2001:db8:1::9": "asset", "10.0.0.1:514": "asset",
		"198.51.100.1": "ioc", "172.32.0.1": "ioc", "100.128.0.1": "ioc", "2001:db8:2::1": "ioc", "[2001:db8:2::1]:443": "ioc",
		"224.0.0.251": "", "ff02::1": "", "255.255.255.255": "", "0.0.0.0": "", "::": "", "": "", "host": "", "-": "",
		"8.8.8.8": "", "2606:4700:4700::1111": "",
	}
	for in, want := range tests {
		d := &draft{home: (&Options{Home: home}).site()}
		d.address(in)
		got := ""
		switch {
		case len(d.AffectedAssets) > 0:
			got = "asset"
		case len(d.IOCs.Items) > 0:
			got = "ioc"
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestTimestampAcceptsISO8601AndUnixTimeInAnyUnit(t *testing.T) {
	want := *at("2026-01-02T10:00:00Z")
	for _, in := range []string{
		"1767348000", "1767348000000", "1767348000000000", "1767348000000000000", "1767348000.0", "1.767348e12", " 1767348000 ",
		"2026-01-02T10:00:00Z", "2026-01-02T11:00:00.000+0100", "2026-01-02T11:00:00+01", "2026-01-02 10:00:00",
		"2026-01-02 10:00:00 UTC", "2026-01-02 10:00:00.000000 +0000", "2026-01-02T10:00:00.000000",
	} {
		if got, ok := timestamp(in).time(); !ok || !got.Equal(want) {
			t.Errorf("%q: got %v, %t", in, got, ok)
		}
	}
	if got, _ := timestamp("1767348000.25").time(); !got.Equal(want.Add(250 * time.Millisecond)) {
		t.Errorf("a fraction of a second: got %v", got)
	}
	for _, in := range []string{"", "yesterday", "-1", "1e99", "2026-01-02 10:00:00 CST", "0x10"} {
		if got, ok := timestamp(in).time(); ok {
			t.Errorf("%q: got %v", in, got)
		}
	}
}

func TestMapSkipsRecordsThatAreNotAlerts(t *testing.T) {
	for in, want := range map[string]string{
		`{"event_type":"flow","timestamp":"x"}`: "suricata flow",
		`{"event_type":"a\u001b[2J"}`:           "suricata a [2J",
		`{"class_uid":4001}`:                    "ocsf class 4001",
		`{"agent":{"id":"000"},"manager":{"name":"wz"},"id":"1.2","location":"/x"}`: "wazuh event without a rule",
	} {
		n, skipped, err := Map([]byte(in), Options{})
		if n != nil || err != nil || skipped != want {
			t.Errorf("%s: %v, %q, %v", in, n, skipped, err)
		}
	}
}

func TestMapRejectsInvalidRecordWithReason(t *testing.T) {
	tests := []struct {
		in     string
		format Format
		want   string
	}{
		{`{"a":1}`, Auto, "no format fits a record with the fields a: a mapping can describe it"},
		// Another product that also has a title and a severity.
		{`{"title":"t","severity":8,"description":"d","id":"1","region":"r","kind":"x"}`, Auto,
			"no format fits a record with the fields description, id, kind, region, severity, title: a mapping can describe it"},
		{`{"event_type":"alert","alert":{"severity":1}}`, Auto, "the alert is not valid: title: is required"},
		{`{}`, Suricata, "invalid record: event_type: is required: the type of an EVE record"},
		{`{}`, Wazuh, "the alert is not valid: title: is required"},
		{`{}`, OCSF, "invalid record: class_uid: the number of an OCSF class, such as 2004"},
		{`{"title":"t","severity":"low","source":"s","colour":"red"}`, Auto,
			"invalid record: colour: is no field of an alert"},
		{`{"title":"t","severity":"loud","source":"s"}`, Auto,
			`the alert is not valid: invalid severity "loud": use critical, high, medium, low or info`},
		{`{"title":7,"severity":"low","source":"s"}`, Auto,
			`invalid native record: invalid title "number": use a value of the type that the format defines`},
		{`{"title":"t","severity":3,"source":"s"}`, Auto,
			`invalid native record: invalid severity "number": use a value of the type that the format defines`},
		{`{}`, "x", `unknown format: invalid format "x": use ` + FormatNames()},
	}
	for _, tc := range tests {
		_, _, err := Map([]byte(tc.in), Options{Format: tc.format})
		if got := fmt.Sprint(err); got != tc.want || !fault.Is(err, fault.Invalid) {
			t.Errorf("%s\ngot  %s\nwant %s", tc.in, got, tc.want)
		}
	}
}

func TestMapTruncatesLongTextsAndHashesLongIDs(t *testing.T) {
	in := fmt.Sprintf(`{"event_type":"alert","alert":{"severity":1,"signature":"%s\u0000\n%s"},"payload":%q}`,
		strings.Repeat("é", 250), strings.Repeat("x", 250), strings.Repeat("é", federation.MaxRawLog))
	n := mapAlert(t, in)
	if utf8.RuneCountInString(n.Title) != federation.MaxTitle || !strings.HasSuffix(n.Title, "x…") ||
		strings.ContainsAny(n.Title, "\x00\n") {
		t.Errorf("title %q", n.Title)
	}
	mark := fmt.Sprintf("… [cut: the record has %d characters]", utf8.RuneCountInString(in))
	if raw := string(n.RawLog); utf8.RuneCountInString(raw) != federation.MaxRawLog || !strings.HasSuffix(raw, mark) {
		t.Errorf("the raw log has %d characters and ends with %q", utf8.RuneCountInString(raw), raw[len(raw)-60:])
	}
	long := mapAlert(t, `{"class_uid":2004,"severity_id":1,"finding_info":{"title":"t","uid":"`+strings.Repeat("x", 600)+`"}}`)
	if len(long.ExternalID) != 64 {
		t.Errorf("a long ID is not hashed: %q", long.ExternalID)
	}
}
