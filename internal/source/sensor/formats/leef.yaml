format: leef
product: LEEF (Log Event Extended Format of QRadar)
note: The site reads the header into the fields vendor, product, version and eventID. It skips [routine events](#routine-events).
when: [eventID, vendor, product]
routine:
  if:
    - >-
      eventID=accepted|allowed|permit|permitted|connection opened|connection_opened|connection closed|connection_closed|
      successful request|dhcpack|dhcpoffer|dhcprequest|dhcpdiscover|dhcprelease
    - "[eventID=connection*allowed|connection*accepted|dhcp lease*].eventID=<general>"
    - >-
      [act|action=accept|accepted|allow|allowed|permit|permitted|pass|passed|req_passed|delivered].eventID=<general>|
      log|log event|consolidated log event|traffic log event|normal|http|https|http request|mail|email|message
    - eventID=traffic|accept|allow
    - >-
      [cat=traffic|accept|allow].eventID=<general>|start|end|deny|drop|drop-icmp|reject|block|reset-both|reset-client|
      reset-server
    - "[cat=traffic|accept|allow][EventName|name|EventMessage|title|signature!].eventID=<number>"
  unless:
    - sev|severity=7|8|9|10|high|very*high|critical
    - >-
      cat=*attack*|*exploit*|*malware*|*malicious*|*virus*|*threat*|*intrusion*|*suspicious*|*anomal*|*botnet*|*phish*|
      *spyware*|*trojan*|*ransom*|*scan*|*inject*|*violation*|*alert*|*detect*|*c2*|*c&c*|*command*|*blacklist*
    - "*Verdict=malicious|positive|suspect*|infected"
    - >-
      [*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name][*MalwareName|*VirusName|
      *ThreatName|*malware_name|*virus_name|*threat_name!=none|n/a|-|unknown]
title:
  from:
    - "*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name"
    - eventID
    - EventName|name|EventMessage|title|signature
    - cat
    - msg|description
    - policy|rule|action
  note: the first that is more than a number
source: {from: product, note: "in lower case, or `leef`"}
severity: {from: sev|severity, note: "1 to 3 low, 4 to 6 medium, 7 and 8 high, 9 and 10 critical"}
command_server:
  - "eventID|cat|malware_action=*command and control*|*command-and-control*|*command & control*|*c&c*|*botnet*|cnc|cnc *|c2|c2 *"
observed_at: devTime|syslog_time
description: msg|reason|description
details: [vendor, product, eventID, cat, proto, dstPort]
connection:
  client: src
  server: dst
  translated_server: dstPostNAT
  requested: url
  port: dstPort
  method: method|requestMethod
own_hosts:
  - [src, srcHostName|shost]
hosts:
  - [dst, dstHostName|dhost, url]
programs:
  - {hashes: "fileHash|*sha256|*sha1|*md5", path: [filePath, fname|fileName]}
sensor: identHostName|syslog_host
accounts: [usrName|suser, accountName|duser]
