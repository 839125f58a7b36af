package sensor

import (
	"strings"
	"testing"
)

func TestFirewallsAgreeOnAttackerAndVictim(t *testing.T) {
	t.Parallel()
	const usual, withProxy = "[10.1.0.7] [203.0.113.9]", "[10.1.0.2 10.1.0.7] [203.0.113.9]"
	for _, c := range []struct{ name, src, dst, nat, xff, want string }{
		{"published server", "203.0.113.9", "198.51.100.10", "10.1.0.7", "", usual},
		{"sinkhole", "10.1.0.7", "203.0.113.9", "10.9.9.9", "", usual},
		{"load balancer", "10.1.0.2", "10.1.0.7", "", "203.0.113.9", withProxy},
		{"outbound proxy", "10.1.0.2", "203.0.113.9", "", "10.1.0.7", withProxy},
		{"no address", "10.1.0.7", "203.0.113.9", "", "unknown", usual},
		{"forged asset", "203.0.113.9", "10.1.0.7", "", "10.9.9.9", usual},
		{"forged attacker", "203.0.113.9", "10.1.0.7", "", "192.0.2.1", "[10.1.0.7] [192.0.2.1 203.0.113.9]"},
		{"forged by malware", "10.1.0.7", "203.0.113.9", "", "192.0.2.1", "[10.1.0.7] [192.0.2.1 203.0.113.9]"},
	} {
		for _, form := range []string{
			"logid=1 type=utm attack=x srcip=$src dstip=$dst tranip=$nat forwardedfor=$xff",
			"%FTD-1-430001: SrcIP: $src, DstIP: $dst, NAT_ResponderIP: $nat, originalClientSrcIP: $xff, Message: x",
			"log_type=IDP log_component=x src_ip=$src dst_ip=$dst tran_dst_ip=$nat",
			"CEF:0|V|P|1|1|x|5|src=$src dst=$dst destinationTranslatedAddress=$nat",
			"LEEF:1.0|V|P|1|x|src=$src|dst=$dst|dstPostNAT=$nat",
			row(map[int]string{2: "1", 4: "THREAT", 8: "$src", 9: "$dst", 11: "$nat", 49: "$xff"}),
		} {
			if c.xff != "" && !strings.Contains(form, "$xff") {
				continue
			}
			line := strings.NewReplacer("$src", c.src, "$dst", c.dst, "$nat", c.nat, "$xff", c.xff).Replace(form)
			if got := essence(line, Options{}); got != "medium - "+c.want {
				t.Errorf("%s: %s: got %s, want %s", c.name, line, got, c.want)
			}
		}
	}
}

func TestHitOnBlockListBehindWebProxyKeepsItsURL(t *testing.T) {
	t.Parallel()
	for _, form := range []string{
		"logid=1 type=utm subtype=webfilter cat=192 action=blocked srcip=10.1.0.7 dstip=10.0.0.80 hostname=$host url=/a",
		"%FTD-1-430002: SrcIP: 10.1.0.7, DstIP: 10.0.0.80, URL: http://$host/a, URLSICategory: mesh",
		"log_type=ATP log_component=Web src_ip=10.1.0.7 dst_ip=10.0.0.80 url=http://$host/a",
		"CEF:0|Palo Alto Networks|PAN-OS|11|url|THREAT|1|src=10.1.0.7 dst=10.0.0.80 act=block-url cs2=mesh request=$host/a",
	} {
		got := essence(strings.ReplaceAll(form, "$host", "bad.example"), Options{})
		if !strings.Contains(got, "[10.1.0.7]") || !strings.HasSuffix(got, "http://bad.example/a]") {
			t.Errorf("%s: got %s, want the client as the only asset, and the URL as an IOC", form, got)
		}
		if got := essence(strings.ReplaceAll(form, "$host", "wiki.corp"), Options{}); !strings.Contains(got, "10.0.0.80") {
			t.Errorf("%s: got %s, want the internal server as an asset", form, got)
		}
	}
}
