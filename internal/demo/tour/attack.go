package tour

import (
	"fmt"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// The IOCs of the attack. The address and the domain are reserved for documentation.
const attacker, domain = "203.0.113.7", "updates.example.net"

var (
	addressIOC = federation.IOC{Type: federation.IP, Value: attacker}
	domainIOC  = federation.IOC{Type: federation.Domain, Value: domain}
	programIOC = federation.IOC{Type: federation.FilePath, Value: `C:\ProgramData\updater.exe`}
)

// detection is an alert of the attack, with the site that raises it.
type detection struct {
	site                    int
	severity                federation.Severity
	source, host, technique string
	ioc                     federation.IOC
	title                   string
	action                  string // continues a sentence that begins with the host
}

func (d detection) record() federation.NewAlert {
	return federation.NewAlert{
		Title: d.title, Description: d.host + " " + d.action, Severity: d.severity, Source: d.source,
		AffectedAssets: []string{d.host}, MitreTechniques: []string{d.technique},
		IOCs: federation.IOCInput{Items: []federation.IOC{d.ioc}},
	}
}

var firstAlerts = []detection{
	{newYork, federation.High, "proxy", "nyc-ws-041", "T1566.002", domainIOC,
		"Fake updater downloaded", "followed a link in an e-mail, and downloaded updater.exe from " + domain + "."},
	{newYork, federation.Critical, "ndr", "nyc-ws-041", "T1071.001", addressIOC,
		"Command and control beacon", "contacts " + attacker + " over HTTPS every 60 s."},
	{newYork, federation.High, "edr", "nyc-ws-041", "T1003.001", programIOC,
		"Credentials read from memory", "runs updater.exe, which has read the memory of lsass.exe."},
}

// uploadTitle is the title of the alert on which two sites work while its origin is cut off.
const uploadTitle = "Large upload from a file server"

var laterAlerts = []detection{
	{london, federation.High, "siem", "lon-vpn-01", "T1078", addressIOC,
		"VPN sign-in with a service account", "accepted the account svc-backup from " + attacker + "."},
	{london, federation.High, "edr", "lon-app-07", "T1569.002", programIOC,
		"Service created from a remote host", "runs updater.exe as a service, which svc-backup has created."},
	{singapore, federation.High, "ndr", "sin-file-02", "T1041", addressIOC,
		uploadTitle, "sent 4 GB to " + attacker + "."},
	{frankfurt, federation.Critical, "ndr", "fra-dc-01", "T1071.001", addressIOC,
		"Beacon from a domain controller", "contacts " + attacker + " over HTTPS every 60 s."},
}

func sprayingAlerts() (all []detection) {
	for i := range 12 {
		host := fmt.Sprintf("lon-ws-%03d", 101+i)
		all = append(all, detection{london, federation.High, "siem", host, "T1110.003", addressIOC,
			"Password spraying on " + host, "rejected the account svc-backup, which had signed in from " + attacker + "."})
	}
	return all
}

var minorAlert = detection{osaka, federation.Low, "firewall", "osa-ws-112", "T1071.001", addressIOC,
	"Outbound connection blocked", "tried to connect to " + attacker + "."}

var ransomwareAlert = detection{singapore, federation.Critical, "edr", "sin-file-02", "T1486", programIOC,
	"Ransomware encrypts a file server", "runs updater.exe, which has encrypted 12,000 files in shared folders."}
