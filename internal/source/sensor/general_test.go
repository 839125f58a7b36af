package sensor

import (
	"strings"
	"testing"
)

func onlyRecord(t *testing.T, text string) (only Record) {
	t.Helper()
	for r, err := range Read(strings.NewReader(text), Options{}) {
		if only = r; err != nil || r.Refused != nil {
			t.Fatalf("%s: %v, %v", text, err, r.Refused)
		}
	}
	return only
}

func TestAllowedEventIsSkippedOnlyIfItsWholeNameIsGeneral(t *testing.T) {
	for name, isGeneral := range map[string]bool{
		"Connection": true, "Connection allowed": true, "ConnectionAllowed": true, "TCP_135": true,
		"dns:dns-response pass": true, "DHCP lease renewed": true, "DNS tunneling": false, "Session hijacking": false,
		"TCP SYN flood": false, "Connection to Tor exit node allowed": false, "Firewall disabled": false,
		"DHCP lease starvation": false, "Cleared audit log event": false, "DNS 隧道": false,
	} {
		for _, line := range []string{
			"CEF:0|Acme|Guard|1|7|NAME|6|act=allowed", "CEF:0|Acme|Guard|1|7|NAME|Unknown|act=accept",
			"LEEF:1.0|Acme|Guard|1|NAME|action=pass", "LEEF:1.0|Acme|Guard|1|NAME|cat=traffic",
		} {
			line = strings.Replace(line, "NAME", name, 1)
			if r := onlyRecord(t, line); (r.Alert == nil) != isGeneral {
				t.Errorf("%s: skipped as %q, want skipped = %t", line, r.Skipped, isGeneral)
			}
		}
	}
	for line, want := range map[string]bool{
		"CEF:0|Check Point|VPN-1 & FireWall-1|1|Log|ldap|Unknown|act=Accept": true,
		"LEEF:1.0|Acme|Guard|1|13|cat=traffic":                               true,
		"LEEF:1.0|Acme|Guard|1|13|cat=traffic\tname=Beacon":                  false,
	} {
		if r := onlyRecord(t, line); (r.Alert == nil) != want {
			t.Errorf("%s: skipped as %q, want skipped = %t", line, r.Skipped, want)
		}
	}
}
