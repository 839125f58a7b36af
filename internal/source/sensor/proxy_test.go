package sensor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// proxyRequests has, for each format with a web proxy, requests of 10.1.0.7 to 10.1.0.9 at PORT for partner.example.
var proxyRequests = map[Format][]string{
	Suricata: {
		eveRequest + `"http":{"hostname":"partner.example","url":"http://partner.example/?id=1","http_method":"GET"}}`,
		eveRequest + `"http":{"hostname":"partner.example","url":"partner.example:25","http_method":"CONNECT"}}`,
		eveRequest + `"app_proto":"tls","app_proto_orig":"http","tls":{"sni":"partner.example"}}`,
	},
	OCSF: {`{"class_uid":2004,"finding_info":{"title":"x"},"evidences":[{"src_endpoint":{"ip":"10.1.0.7"},` +
		`"dst_endpoint":{"ip":"10.1.0.9","port":PORT},"http_request":{"http_method":"CONNECT","url":{"url_string":"partner.example:25"}}}]}`},
	"cef":  {"CEF:0|V|P|1|1|x|5|src=10.1.0.7 dst=10.1.0.9 dpt=PORT requestMethod=CONNECT request=partner.example:25"},
	"leef": {"LEEF:1.0|V|P|1|x|src=10.1.0.7|dst=10.1.0.9|dstPort=PORT|method=CONNECT|url=partner.example:25"},
	"fortigate": {
		"logid=1 type=utm subtype=ips attack=x srcip=10.1.0.7 dstip=10.1.0.9 dstport=PORT httpmethod=CONNECT hostname=partner.example",
		"logid=1 type=utm subtype=webfilter cat=26 srcip=10.1.0.7 dstip=10.1.0.9 dstport=PORT hostname=partner.example url=/a",
	},
	"ciscoftd": {"%FTD-1-430002: SrcIP: 10.1.0.7, DstIP: 10.1.0.9, DstPort: PORT, URL: http://partner.example/a, URLSICategory: x"},
	"sophos":   {"log_type=ATP log_component=Web src_ip=10.1.0.7 dst_ip=10.1.0.9 dst_port=PORT url=http://partner.example/a"},
	"panos": {row(map[int]string{
		2: "1", 4: "THREAT", 5: "vulnerability", 8: "10.1.0.7", 9: "10.1.0.9", 15: "http-proxy", 26: "PORT",
		32: "partner.example/a", 33: "x(1)",
	})},
	"elastic":       {`{"kibana.alert.rule.name":"x",` + ecsRequest + `}`},
	"wazuh5":        {`{"wazuh":{"rule":{"title":"x"}},` + ecsRequest + `}`},
	"securityonion": {`{"sigma_level":"low","rule":{"name":"x"},"event_data":{` + ecsRequest + `}}`},
	"splunk": {
		`{"search_name":"x","src":"10.1.0.7","dest":"10.1.0.9","dest_port":PORT,"http_method":"CONNECT","url":"partner.example:25"}`,
	},
}

const (
	eveRequest = `{"event_type":"alert","src_ip":"10.1.0.7","src_port":50000,"dest_ip":"10.1.0.9","dest_port":PORT,` +
		`"alert":{"signature":"x","severity":2},`
	ecsRequest = `"source":{"ip":"10.1.0.7"},"destination":{"ip":"10.1.0.9","port":PORT},"url":{"domain":"partner.example"},` +
		`"http":{"request":{"method":"CONNECT"}}`
)

func TestFormOfRequestRemovesNoOwnServer(t *testing.T) {
	for _, m := range builtIn() {
		if m.Connection.Requested.isSet() && len(proxyRequests[Format(m.Format)]) == 0 {
			t.Errorf("the test has no request for %s", m.Format)
		}
	}
	for name, forms := range proxyRequests {
		for _, form := range forms {
			for port, wantsServer := range map[string]bool{"80": true, "443": true, proxyPort: false} {
				n := onlyRecord(t, strings.ReplaceAll(form, "PORT", port)).Alert
				hasName := slices.ContainsFunc(iocValues(n), func(v string) bool { return strings.Contains(v, "partner.example") })
				if slices.Contains(n.AffectedAssets, "10.1.0.9") != wantsServer || !hasName {
					t.Errorf("%s, port %s: got %s", name, port, summarise(n))
				}
			}
		}
	}
}

func TestRuleForPossibleProxyOnlyRaisesSeverity(t *testing.T) {
	request := strings.ReplaceAll(proxyRequests[Suricata][0], "PORT", "8080")
	for _, record := range []string{
		request, wrap(carriers[Wazuh][1], request),
		"logid=1 type=utm subtype=ips attack=x srcip=10.1.0.9 dstip=203.0.113.5 forwardedfor=10.1.0.7",
	} {
		local := onlyRecord(t, record).Alert.Alert("1", time.Now())
		received := federation.Share(local, federation.Identity{ID: "london"}).Received("2", time.Now())
		for asset, isHidden := range map[string]bool{"10.1.0.9": false, "10.1.0.7": true} {
			for origin, a := range map[federation.SiteID]federation.Alert{"": local, "london": received} {
				rule := federation.MuteRule{ID: "rule", NewMuteRule: federation.NewMuteRule{Asset: asset, Origin: origin}}
				if got := mute.Rules([]federation.MuteRule{rule}).Match(a) != ""; got != isHidden {
					t.Errorf("%s: the rule for %s of %q matches: %t", record, asset, origin, got)
				}
			}
			sets := func(s federation.Severity) bool {
				return policyeffect.NewSeverityRules([]federation.SeverityRule{{Asset: asset, Set: s}}).Severity(local) == s
			}
			if sets(federation.Info) != isHidden || !sets(federation.Critical) {
				t.Errorf("%s: a rule for %s lowers: %t, raises: %t", record, asset, sets(federation.Info), sets(federation.Critical))
			}
		}
	}
}

func TestForgedHeaderHidesNoClientOfSuricata(t *testing.T) {
	const form = `{"event_type":"alert","src_ip":"CLIENT","dest_ip":"10.1.0.9","alert":{"signature":"x","severity":2},` +
		`"http":{"xff":"192.0.2.1"}}`
	for client, want := range map[string]string{
		"10.1.0.7": "medium - [10.1.0.7 10.1.0.9] [192.0.2.1]", "203.0.113.9": "medium - [10.1.0.9] [192.0.2.1 203.0.113.9]",
	} {
		if got := essence(strings.Replace(form, "CLIENT", client, 1), Options{}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestClientWithPortOfProxyStaysAsset(t *testing.T) {
	request := strings.NewReplacer("50000", proxyPort, "PORT", "8080").Replace(proxyRequests[Suricata][0])
	if got := onlyRecord(t, request).Alert.AffectedAssets; !slices.Equal(got, []string{"10.1.0.7", "10.1.0.9"}) {
		t.Errorf("got the assets %v", got)
	}
}
