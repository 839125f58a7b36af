# Fields: Cisco Secure Firewall Threat Defense Syslog Messages, "Security Event Syslog Messages".
format: ciscoftd
product: Cisco Secure Firewall Threat Defense (FTD), security events
note: |-
  Intrusions, malware, requests to malicious sites, and connections that Security Intelligence has matched are alerts.
  The site skips other connections and files.
line:
  contains: ["-43000"]
  pattern: '^[^=|{,%]*%(?:ASA|FTD|NGIPS)-[0-7]-(?P<id>43000[0-9])'
  pairs: ": "
  separators: [", "]
when: [id]
only:
  - >-
    [id=430001]|[SHA_Disposition=malware|custom*]|[ThreatName][ThreatName!=unknown|Invalid ID]|*SICategory|
    [URLCategory=Malware Sites|Malicious Sites|Phishing|Phishing and Other Frauds|Botnets|Bot Nets|Exploits|Spyware and Adware]
title:
  from: ["[id=430001].Message", ThreatName, "[*SICategory!][id=430002|430003].URLCategory", id]
  values:
    430001: Intrusion
    430002: Connection with a host on a Security Intelligence list
    430003: Connection with a host on a Security Intelligence list
    430004: Malware
    430005: Malware
    Malware Sites: Request to a malicious site
    Malicious Sites: Request to a malicious site
    Botnets: Request to a malicious site
    Bot Nets: Request to a malicious site
    Exploits: Request to a malicious site
    Spyware and Adware: Request to a malicious site
    Phishing: Request to a phishing site
    Phishing and Other Frauds: Request to a phishing site
severity:
  from: "[id=430001].Priority|id"
  values: {1: high, 2: medium, 3: low, 4: info, 430001: medium, 430002: medium, 430003: medium, 430004: high, 430005: high}
  note: the priority 1 is high, 2 medium and 3 low. Malware is high, and a connection medium
command_server:
  - "*SICategory|URLCategory=*CnC*|Botnets|Bot Nets"
  - "Message|Classification=*MALWARE-CNC*|*command and control*"
observed_at: FirstPacketSecond|syslog_time
details: {firewall: syslog_host, classification: Classification, list: "*SICategory", signature: SID, action: InlineResult|FileAction|AccessControlRuleAction, protocol: Protocol, port: DstPort, file: FileName}
connection:
  client: SrcIP
  server: DstIP
  translated_server: NAT_ResponderIP
  forwarded_for: originalClientSrcIP
  query: "[DNSSICategory].DNSQuery|[URLCategory][IPReputationSICategory!].DNSQuery"
  rated: "[id=430002|430003][URLSICategory].URL|[id=430002|430003][*SICategory!].URL"
  requested: URL|URI
  port: DstPort
hosts: [SrcIP, [DstIP, URL|URI]]
iocs: FileSHA256
sensor: syslog_host
accounts: "[User!=No Authentication Required|Not Found].User"
