package sensor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWazuhSeverityFollowsRuleLevel(t *testing.T) {
	for l := range 17 {
		want := federation.Info
		switch {
		case l >= 15:
			want = federation.Critical
		case l >= 12:
			want = federation.High
		case l >= 7:
			want = federation.Medium
		case l >= 4:
			want = federation.Low
		}
		if got := mapAlert(t, fmt.Sprintf(`{"rule":{"level":%d,"description":"d"}}`, l)).Severity; got != want {
			t.Errorf("level %d: got %s, want %s", l, got, want)
		}
	}
	omitted := `{"rule":{"id":"5500","description":"d"},"agent":{"id":"001"},"manager":{},"id":"1.2","location":"x"}`
	if got := mapAlert(t, omitted).Severity; got != federation.Info {
		t.Errorf("no level: got %s", got)
	}
}

// wazuhRecord returns a Wazuh alert with further fields.
func wazuhRecord(level int, agent, fields string) string {
	return fmt.Sprintf(`{"rule":{"level":%d,"description":"d"},"agent":{"id":%q,"name":"name-%s"},%s}`, level, agent, agent, fields)
}

func TestWazuhManagerIsAssetOnlyForItsOwnLogs(t *testing.T) {
	for _, c := range []struct {
		agent, fields string
		want          []string
	}{
		{"001", `"location":"/var/log/auth.log"`, []string{"name-001"}},
		{"000", `"location":"/var/log/auth.log"`, []string{"name-000"}},
		{"000", `"location":"10.20.0.1","predecoder":{"hostname":"fw-1"}`, []string{"10.20.0.1", "fw-1"}},
		{"000", `"location":"203.0.113.20","data":{"srcip":"203.0.113.20"}`, []string{"203.0.113.20"}},
		{"000", `"location":"/var/log/remote/fw-1.log","predecoder":{"hostname":"fw-1"}`, []string{"fw-1"}},
		{"000", `"location":"Wazuh-AWS","data":{"aws":{"resource":{"instanceDetails":{"instanceId":"i-0a"}}}}`, []string{"i-0a"}},
	} {
		n := mapAlert(t, wazuhRecord(5, c.agent, c.fields))
		expectAssets(t, n, c.want...)
		expectIOCs(t, n)
	}
}

func TestWazuhReadsIOCsOfChangedFilesAndRegistryKeys(t *testing.T) {
	md5 := strings.Repeat("0a", 16)
	for _, c := range []struct {
		level int
		path  string
		want  []string
	}{
		{12, `/etc/passwd`, []string{"hash_md5", md5}},
		{11, `/etc/passwd`, nil},
		{5, `HKEY_LOCAL_MACHINE\\Software\\X`, []string{"registry_key", `HKEY_LOCAL_MACHINE\Software\X`}},
		{5, `[x64] HKEY_LOCAL_MACHINE\\Software\\X`, []string{"registry_key", `HKEY_LOCAL_MACHINE\Software\X`}},
	} {
		n := mapAlert(t, wazuhRecord(c.level, "001", `"syscheck":{"path":"`+c.path+`","md5_after":"`+md5+`"}`))
		expectIOCs(t, n, c.want...)
	}
}

func TestWazuhReadsIOCsOfDecodersAndIntegrations(t *testing.T) {
	md5, sha1, sha256 := strings.Repeat("0a", 16), strings.Repeat("0b", 20), strings.Repeat("0c", 32)
	for name, c := range map[string]struct {
		data string
		want []string
	}{
		"addresses in text": {`{"srcip":"203.0.113.1","dstip":"10.0.0.1","url":"http://evil.example/x"}`,
			[]string{"ip", "203.0.113.1", "url", "http://evil.example/x"}},
		"no fields": {`"text"`, nil},
		"Sysmon connection": {`{"win":{"eventdata":{"sourceIp":"10.0.0.3","destinationIp":"203.0.113.4",
			"destinationHostname":"c2.evil.example"}}}`, []string{"domain", "c2.evil.example", "ip", "203.0.113.4"}},
		"Sysmon connection to a server of the site": {`{"win":{"eventdata":{"destinationIp":"10.0.0.4",
			"destinationHostname":"dc.own.example"}}}`, nil},
		"Sysmon process": {`{"win":{"eventdata":{"hashes":"SHA1=` + strings.ToUpper(sha1) + `,MD5=` + md5 + `,SHA256=` + sha256 +
			`,IMPHASH=` + strings.Repeat("0d", 16) + `"}}}`, []string{"hash_md5", md5, "hash_sha1", sha1, "hash_sha256", sha256}},
		"Sysmon query": {`{"win":{"eventdata":{"queryName":"c2.evil.example"}}}`, []string{"domain", "c2.evil.example"}},
		"Sysmon registry": {`{"win":{"eventdata":{"targetObject":"HKLM\\Software\\Run\\x"}}}`,
			[]string{"registry_key", `HKLM\Software\Run\x`}},
		"Windows logon": {`{"win":{"eventdata":{"ipAddress":"203.0.113.5","workstationName":"-"}}}`, []string{"ip", "203.0.113.5"}},
		"VirusTotal": {`{"virustotal":{"malicious":"1","source":{"md5":"` + md5 + `","sha1":"` + sha1 + `"}}}`,
			[]string{"hash_md5", md5, "hash_sha1", sha1}},
		"VirusTotal without a result": {`{"virustotal":{"malicious":0,"source":{"md5":"` + md5 + `"}}}`, nil},
		"vulnerability":               {`{"vulnerability":{"cve":"CVE-2021-44228"}}`, []string{"cve", "CVE-2021-44228"}},
		"GuardDuty": {`{"aws":{"service":{"action":{"portProbeAction":{"portProbeDetails":[
			{"remoteIpDetails":{"ipAddressV4":"203.0.113.6"},"localIpDetails":{"ipAddressV4":"198.51.100.1"}}]}}}}}`,
			[]string{"ip", "203.0.113.6"}},
		"CloudTrail":       {`{"aws":{"sourceIPAddress":"203.0.113.7"}}`, []string{"ip", "203.0.113.7"}},
		"Microsoft 365":    {`{"office365":{"ClientIP":"203.0.113.8:50000"}}`, []string{"ip", "203.0.113.8"}},
		"osquery listing":  {`{"osquery":{"columns":{"md5":"` + md5 + `"}}}`, nil},
		"a Suricata alert": {`{"event_type":"alert","alert":{"xff":"203.0.113.9"},"src_ip":"10.0.0.2","dest_ip":"10.0.0.3"}`, []string{"ip", "203.0.113.9"}},
	} {
		t.Run(name, func(t *testing.T) {
			expectIOCs(t, mapAlert(t, wazuhRecord(5, "001", `"data":`+c.data)), c.want...)
		})
	}
}
