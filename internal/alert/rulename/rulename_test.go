package rulename_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/alert/rulename"
)

// The words between « and » vary.
var titles = []string{
	"Password spraying from «198.18.0.1»", "Scan from «2001:db8::1» to «10.0.0.0/8».", "Beacon to «192.0.2.1:443» (TLS)",
	"«198.51.100.7» is guessing the passwords of i-«0a1b2c3d4e5f67890».",
	"i-«0a1b2c3d4e5f67890» is guessing the passwords of «198.51.100.7».", "EC2 instance «i-99999999» mines coins",
	"Ransomware on «ws-017»", "Ransomware on «FIN-LT042»", "Ransomware on «vpn-gw»", "«DESKTOP-A1B2C3D»: disk wiped",
	"Query for «c2.bad.example» by «pc7.corp.local»", "Visit of «https://bad.example/a»", "Mail from <«a.b@bad.example»>",
	"Malware «44d88612fea8a8f36de82e1278abb02f» found", "Lockout of user '«CORP\\a.b»' after «17» attempts",
	"«CVE-2024-3094» affects xz-utils", "New device «00:00:5e:00:53:01»", "Login from «192.0.2.1» port «51234»",
	"Job «0199a1b2-0000-7000-8000-000000000001» failed at «2027-01-02T10:00:00Z»",
	"Malware in /home/«anna»/Downloads/invoice.exe", `Malware in C:\Users\«Jo Ames»\a.exe`, "File '/Users/«j.ames»/a' found",
	"«LONWS0101»: disk wiped", "Ransomware on «fin-017»", "Ransomware on «dev-017»", "Host «win-22» is down",

	"Activity of DEV-0537", "GET /shop/home/cart/", "APT28: beacon", "Log4j: exploit",
	"Exploit of CVE-2021-44228", "Exploit against log4j", "Attack on MS17-010", "Attributed to APT28", "Downgrade to SMBv1",
	"Win32/Emotet.AB found", "Trojan.Agent.CN found", "Shell started from rundll32.exe", "Download of linpeas.sh",
	"Event 4625", "Event 4625 failed", "Signature 2019401", "Inbound to port 3389", "SSH on non-standard port",
	"Beacon M2", "Probe of DB2", "Query to a .top domain", "44d88612fea8a8f36de82e1278abb02f", "",
}

func TestOnlyWordsThatVaryLeaveName(t *testing.T) {
	marked := regexp.MustCompile("«.*?»")
	for _, text := range titles {
		title, want := strings.NewReplacer("«", "", "»", "").Replace(text), marked.ReplaceAllString(text, rulename.Gap)
		if got := rulename.Of(title); got != want || rulename.Key(title) != rulename.Key(want) {
			t.Errorf("%q has the name %q, want %q with the same key", title, got, want)
		}
	}
}

// The query of a row has the name, and must find the titles.
func FuzzNameIsItsOwnName(f *testing.F) {
	for _, text := range titles {
		f.Add(strings.NewReplacer("«", "", "»", "").Replace(text))
	}
	f.Fuzz(func(t *testing.T, title string) {
		if name := rulename.Of(title); rulename.Of(name) != name {
			t.Errorf("%q has the name %q, and that has %q", title, name, rulename.Of(name))
		}
	})
}
