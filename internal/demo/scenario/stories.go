package scenario

import (
	"fmt"

	"github.com/auroramesh/auroramesh/shared/federation"
)

var c2Beacon = Scenario{
	Name:    "c2-beacon",
	Summary: "A workstation runs malware, which then contacts its command server at regular intervals.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.Medium, source: "edr", assetType: "workstation",
				title:      "Script interpreter started by an office document",
				techniques: []string{"T1059.001", "T1204.002"},
				description: fmt.Sprintf("WINWORD.EXE on %s started powershell.exe with an encoded command for %s.",
					a.host, a.user),
				assets: []string{a.host, a.hostIP},
				iocs: iocs("sha256", a.sha256, "file_path",
					`C:\Users\`+a.user+`\AppData\Local\Temp\inv-`+a.id+`.docm`),
				rawLog: fmt.Sprintf(
					`{"process":"powershell.exe","parent":"WINWORD.EXE","user":%q,"args":"-nop -w hidden -enc ..."}`,
					a.user),
			},
			{
				severity: federation.Critical, source: "ndr", assetType: "workstation",
				title:      "Command and control beacon over HTTPS",
				techniques: []string{"T1071.001", "T1573.002"},
				description: fmt.Sprintf(
					"%s contacts %s (%s) every 60 s with less than 5 %% jitter: %d equal requests in the last day.",
					a.host, a.domain, a.attacker, a.count),
				assets: []string{a.host, a.hostIP},
				iocs: iocs("ip", a.attacker, "domain", a.domain, "url", "https://"+a.domain+"/api/v2/"+a.id,
					"sha256", a.sha256),
				rawLog: fmt.Sprintf(`{"src":%q,"dst":%q,"sni":%q,"dport":443,"interval_s":60,"jitter":0.04}`,
					a.hostIP, a.attacker, a.domain),
			},
			{
				severity: federation.High, source: "edr", assetType: "workstation",
				title:      "Persistence by a run key for an unsigned program",
				techniques: []string{"T1547.001"},
				description: fmt.Sprintf("An unsigned program on %s added itself to the run key of %s.", a.host,
					a.user),
				assets: []string{a.host},
				iocs: iocs("registry_key", `HKCU\Software\Microsoft\Windows\CurrentVersion\Run\Sync`+a.id,
					"sha256", a.sha256, "md5", a.md5),
				rawLog: fmt.Sprintf(`{"event":"registry_set","host":%q,"image":"sync%s.exe"}`, a.host, a.id),
			},
			{
				severity: federation.Low, source: "dns", assetType: "workstation",
				title:      "Lookups of a domain first seen today",
				techniques: []string{"T1568"},
				description: fmt.Sprintf("%s looked up %s, which no host of the site had looked up before.",
					a.host, a.domain),
				assets: []string{a.host, a.hostIP},
				iocs:   iocs("domain", a.domain),
				rawLog: fmt.Sprintf(`{"client":%q,"rrname":%q,"rrtype":"A","answer":%q}`, a.hostIP, a.domain,
					a.attacker),
			},
		}
	},
}

var ransomware = Scenario{
	Name:    "ransomware",
	Summary: "A file server is encrypted after its backups have been deleted.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.Medium, source: "edr", assetType: "server",
				title:      "Unsigned remote access tool installed on a server",
				techniques: []string{"T1219"},
				description: fmt.Sprintf("An unsigned remote access tool was installed on %s by %s.", a.server,
					a.user),
				assets: []string{a.server, a.serverIP},
				iocs:   iocs("sha256", a.tool, "domain", a.domain),
				rawLog: fmt.Sprintf(`{"event":"service_install","host":%q,"user":%q,"service":"rmm-%s"}`,
					a.server, a.user, a.id),
			},
			{
				severity: federation.High, source: "edr", assetType: "server",
				title:      "Security software switched off",
				techniques: []string{"T1562.001"},
				description: fmt.Sprintf("A process that %[2]s started disabled real-time protection on %[1]s.",
					a.server, a.user),
				assets: []string{a.server},
				iocs:   iocs("sha256", a.tool, "mutex", `Global\lck-`+a.id),
				rawLog: fmt.Sprintf(`{"event":"tamper","host":%q,"actor":%q}`, a.server, a.user),
			},
			{
				severity: federation.High, source: "edr", assetType: "server",
				title:       "Volume shadow copies deleted",
				techniques:  []string{"T1490"},
				description: fmt.Sprintf("vssadmin on %s deleted every shadow copy.", a.server),
				assets:      []string{a.server, a.serverIP},
				iocs:        iocs("sha256", a.sha256, "sha1", a.sha1),
				rawLog:      fmt.Sprintf(`{"host":%q,"cmd":"vssadmin delete shadows /all /quiet"}`, a.server),
			},
			{
				severity: federation.Critical, source: "edr", assetType: "server",
				title:      "Mass encryption of files on a server",
				techniques: []string{"T1486"},
				description: fmt.Sprintf(
					"A process on %s rewrote %d files in four minutes and renamed them to .%s.",
					a.server, a.count*10, a.id),
				assets: []string{a.server, a.serverIP, a.host},
				iocs: iocs("sha256", a.sha256, "md5", a.md5, "mutex", `Global\lck-`+a.id, "file_path",
					`C:\ProgramData\`+a.id+`.exe`),
				rawLog: fmt.Sprintf(`{"host":%q,"renamed":%d,"extension":".%s","entropy":7.98}`, a.server,
					a.count*10, a.id),
			},
			{
				severity: federation.Critical, source: "edr", assetType: "server",
				title:      "Ransom note dropped on shared folders",
				techniques: []string{"T1486", "T1491.001"},
				description: fmt.Sprintf("The same text file with the contact %s appeared in every share of %s.",
					"restore-"+a.id+"@"+a.lure, a.server),
				assets: []string{a.server},
				iocs:   iocs("email", "restore-"+a.id+"@"+a.lure, "sha256", a.sha256),
				rawLog: fmt.Sprintf(`{"host":%q,"file":"RESTORE-%s.txt"}`, a.server, a.id),
			},
		}
	},
}

var lateralMovement = Scenario{
	Name:    "lateral-movement",
	Summary: "An intruder uses stolen credentials to move from a workstation to a domain controller.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.High, source: "edr", assetType: "workstation",
				title:      "Memory of the credential store read",
				techniques: []string{"T1003.001"},
				description: fmt.Sprintf("An unsigned process on %s opened lsass.exe to read its memory.",
					a.host),
				assets: []string{a.host, a.hostIP},
				iocs:   iocs("sha256", a.tool, "file_path", `C:\Windows\Temp\`+a.id+`.exe`),
				rawLog: fmt.Sprintf(`{"host":%q,"target":"lsass.exe","access":"0x1410"}`, a.host),
			},
			{
				severity: federation.Low, source: "ndr", assetType: "workstation",
				title:      "Many hosts of one network contacted by a workstation",
				techniques: []string{"T1018", "T1046"},
				description: fmt.Sprintf("%s scanned ports 135, 445 and 3389 of %d hosts in two minutes.", a.host,
					a.count%200+30),
				assets: []string{a.host, a.hostIP},
				iocs:   iocs("sha256", a.tool),
				rawLog: fmt.Sprintf(`{"src":%q,"ports":[135,445,3389]}`, a.hostIP),
			},
			{
				severity: federation.High, source: "siem", assetType: "server",
				title:      "Pass-the-hash logon to a server",
				techniques: []string{"T1550.002", "T1021.002"},
				description: fmt.Sprintf("%s logged on to %s from %s with an NTLM hash, for the first time.",
					a.user, a.server, a.host),
				assets: []string{a.server, a.serverIP, a.host},
				iocs:   iocs("sha256", a.tool, "mutex", "svc-"+a.id),
				rawLog: fmt.Sprintf(`{"event_id":4624,"logon_type":3,"package":"NTLM","user":%q,"src":%q}`,
					a.user, a.hostIP),
			},
			{
				severity: federation.Medium, source: "edr", assetType: "server",
				title:      "Service created from a remote host",
				techniques: []string{"T1569.002", "T1543.003"},
				description: fmt.Sprintf("%s created the service svc-%s on %s and started it.", a.host, a.id,
					a.server),
				assets: []string{a.server, a.host},
				iocs:   iocs("sha256", a.sha256, "file_path", `C:\Windows\svc-`+a.id+`.exe`),
				rawLog: fmt.Sprintf(`{"event_id":7045,"service":"svc-%s","host":%q}`, a.id, a.server),
			},
			{
				severity: federation.Critical, source: "siem", assetType: "server",
				title:      "Directory replication requested by a host that is no domain controller",
				techniques: []string{"T1003.006"},
				description: fmt.Sprintf(
					"%s requested all password hashes from a domain controller, signed in as %s.",
					a.host, a.colleague),
				assets: []string{"srv-dc-01", a.host, a.hostIP},
				iocs:   iocs("sha256", a.sha256, "mutex", "svc-"+a.id),
				rawLog: fmt.Sprintf(
					`{"event_id":4662,"user":%q,"src":%q,"property":"DS-Replication-Get-Changes-All"}`,
					a.colleague, a.hostIP),
			},
		}
	},
}

var phishing = Scenario{
	Name:    "phishing",
	Summary: "An email leads to a fake sign-in page, and the stolen session is used from abroad.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.Info, source: "mail", assetType: "mailbox",
				title:      "Mail from a domain registered this week",
				techniques: []string{"T1566.002"},
				description: fmt.Sprintf("%s and %d others received \"Your mailbox is almost full\" from %s.",
					a.user, a.count%40+2, a.lure),
				assets: []string{a.user + "@corp.example.com"},
				iocs:   iocs("email", "it-support@"+a.lure, "domain", a.lure),
				rawLog: fmt.Sprintf(`{"from":"it-support@%s","spf":"softfail","dmarc":"none"}`, a.lure),
			},
			{
				severity: federation.Medium, source: "proxy", assetType: "workstation",
				title:       "False sign-in page opened from a mail",
				techniques:  []string{"T1566.002", "T1204.001"},
				description: fmt.Sprintf("%s opened a fake sign-in page on %s.", a.user, a.host),
				assets:      []string{a.host, a.hostIP},
				iocs:        iocs("url", "https://"+a.lure+"/signin/"+a.id, "domain", a.lure, "ip", a.relay),
				rawLog:      fmt.Sprintf(`{"client":%q,"host":%q,"method":"POST","status":302}`, a.hostIP, a.lure),
			},
			{
				severity: federation.High, source: "idp", assetType: "account",
				title:      "Session taken over from another country",
				techniques: []string{"T1539", "T1078.004"},
				description: fmt.Sprintf("The session of %s changed from %s to %s within three minutes.", a.user,
					a.hostIP, a.attacker6),
				assets: []string{a.user + "@corp.example.com"},
				iocs:   iocs("ip", a.attacker6, "user_agent", "Mozilla/5.0 (X11; Linux x86_64) Session/"+a.id),
				rawLog: fmt.Sprintf(`{"user":%q,"ip":%q,"mfa":"satisfied by token"}`, a.user, a.attacker6),
			},
			{
				severity: federation.High, source: "mail", assetType: "mailbox",
				title:      "Forwarding rule to an outside mailbox",
				techniques: []string{"T1114.003"},
				description: fmt.Sprintf("A new rule of %s forwards every mail with \"invoice\" in it to %s.",
					a.user, "drop-"+a.id+"@"+a.domain),
				assets: []string{a.user + "@corp.example.com"},
				iocs:   iocs("email", "drop-"+a.id+"@"+a.domain, "ip", a.attacker6),
				rawLog: fmt.Sprintf(`{"op":"New-InboxRule","user":%q,"forward_to":"drop-%s@%s"}`, a.user, a.id,
					a.domain),
			},
		}
	},
}

var dataExfiltration = Scenario{
	Name:    "data-exfiltration",
	Summary: "Documents are collected, packed and sent to a storage service, then over DNS.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.Low, source: "dlp", assetType: "server",
				title:      "Unusual number of documents read",
				techniques: []string{"T1039"},
				description: fmt.Sprintf("%s read %d documents on %s in an hour; the average is forty per day.",
					a.user, a.count, a.server),
				assets: []string{a.server, a.host},
				iocs:   iocs("file_path", `\\`+a.server+`\projects\`+a.id),
				rawLog: fmt.Sprintf(`{"user":%q,"reads":%d,"share":"projects"}`, a.user, a.count),
			},
			{
				severity: federation.Medium, source: "edr", assetType: "workstation",
				title:       "Archive with a password made in a temporary folder",
				techniques:  []string{"T1560.001", "T1074.001"},
				description: fmt.Sprintf("An encrypted archive of %d MB was created on %s.", a.count, a.host),
				assets:      []string{a.host},
				iocs:        iocs("file_path", `C:\Windows\Temp\`+a.id+`.7z`, "sha256", a.sha256),
				rawLog:      fmt.Sprintf(`{"host":%q,"cmd":"7z a -p*** %s.7z"}`, a.host, a.id),
			},
			{
				severity: federation.Critical, source: "ndr", assetType: "workstation",
				title:      "Large upload to a storage service that is not allowed",
				techniques: []string{"T1567.002"},
				description: fmt.Sprintf("%s sent %d MB to %s (%s) in eleven minutes.", a.host, a.count, a.domain,
					a.attacker),
				assets: []string{a.host, a.hostIP},
				iocs: iocs("domain", a.domain, "ip", a.attacker, "url", "https://"+a.domain+"/upload/"+a.id,
					"sha256", a.sha256),
				rawLog: fmt.Sprintf(`{"src":%q,"dst":%q,"bytes_out":%d}`, a.hostIP, a.attacker, a.count<<20),
			},
			{
				severity: federation.High, source: "dns", assetType: "workstation",
				title:       "Data in the names of DNS queries",
				techniques:  []string{"T1048.003", "T1071.004"},
				description: fmt.Sprintf("%s looked up %d long names below %s.", a.host, a.count*3, a.lure),
				assets:      []string{a.host, a.hostIP},
				iocs:        iocs("domain", a.lure, "ip", a.relay),
				rawLog:      fmt.Sprintf(`{"client":%q,"rrname":"%s.%s","rrtype":"TXT"}`, a.hostIP, a.md5, a.lure),
			},
		}
	},
}

var bruteForce = Scenario{
	Name:    "brute-force",
	Summary: "An attacker guesses passwords at the remote access gateway until one is right.",
	alerts: func(a *actors) []alert {
		return []alert{
			{
				severity: federation.Low, source: "vpn", assetType: "gateway",
				title:       "Many failed sign-ins from one network",
				techniques:  []string{"T1110.001"},
				description: fmt.Sprintf("%d failed sign-ins from %s in ten minutes.", a.count, a.attacker6),
				assets:      []string{"vpn-gw-01"},
				iocs:        iocs("ip", a.attacker6),
				rawLog:      fmt.Sprintf(`{"gw":"vpn-gw-01","src":%q,"failed":%d}`, a.attacker6, a.count),
			},
			{
				severity: federation.Medium, source: "idp", assetType: "account",
				title:      "One password tried on many accounts",
				techniques: []string{"T1110.003"},
				description: fmt.Sprintf("%s and %s tried to sign in to %d accounts, once each.", a.attacker6,
					a.relay, a.count%300+40),
				assets: []string{"vpn-gw-01"},
				iocs:   iocs("ip", a.attacker6, "ip", a.relay, "user_agent", "python-requests/2.31 ("+a.id+")"),
				rawLog: fmt.Sprintf(`{"src":%q,"pattern":"spray"}`, a.relay),
			},
			{
				severity: federation.High, source: "idp", assetType: "account",
				title:      "Sign-in after many failures",
				techniques: []string{"T1110", "T1078"},
				description: fmt.Sprintf("%s signed in from %s after %d failures.", a.user, a.attacker6,
					a.count%90+10),
				assets: []string{a.user + "@corp.example.com", "vpn-gw-01"},
				iocs:   iocs("ip", a.attacker6),
				rawLog: fmt.Sprintf(`{"user":%q,"src":%q,"result":"success"}`, a.user, a.attacker6),
			},
			{
				severity: federation.Critical, source: "siem", assetType: "account",
				title:      "Administrator rights granted by an account signed in from abroad",
				techniques: []string{"T1098", "T1078.002"},
				description: fmt.Sprintf("%s added %s to the administrators group from %s.", a.user, a.colleague,
					a.attacker6),
				assets: []string{"srv-dc-01", a.user + "@corp.example.com"},
				iocs:   iocs("ip", a.attacker6, "mutex", "adm-"+a.id),
				rawLog: fmt.Sprintf(`{"event_id":4728,"actor":%q,"member":%q}`, a.user, a.colleague),
			},
		}
	},
}
