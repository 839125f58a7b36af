format: cef
product: CEF (Common Event Format)
note: |-
  The site reads the header into the fields deviceVendor, deviceProduct, deviceVersion, signatureId, name and severity.
  Some products name their own fields: cs1Label contains the name, and cs1 the value. A mapping can use this name. The
  site skips [routine events](#routine-events). It does not use externalId as the ID of a record, because firewalls
  write the number of a session there. A key with the name of a header field becomes, for example, extension.name.
when: [deviceVendor, deviceProduct, signatureId|name]
fields:
  wazuh_agent: {from: "[deviceProduct=Wazuh|OSSEC*].Location", pattern: '^\(?([^()>]+?)(?:\) |->)'}
  wazuh_agent_ip: {from: "[deviceProduct=Wazuh|OSSEC*].Location", pattern: '^\([^)]+\) ([0-9a-fA-F.:]+)->'}
only:
  - "[severity!=9|10|very*high|critical].name!=traffic|traffic:*|accept|allow"
  - "[severity=0|1|2|3|low|unknown].name!=traffic*"
  - "[severity!=9|10|very*high|critical].cat!=traffic|traffic:*"
  - "[severity=0|1|2|3|low|unknown].cat!=traffic*"
  - "[severity!=9|10|very*high|critical].signatureId!=traffic"
  - "[severity!=9|10|very*high|critical][act=accept].name!=network event"
routine:
  if:
    - >-
      name=accepted|allowed|permit|permitted|connection opened|connection_opened|connection closed|connection_closed|
      successful request|dhcpack|dhcpoffer|dhcprequest|dhcpdiscover|dhcprelease
    - "[name=connection*allowed|connection*accepted|dhcp lease*].name=<general>"
    - >-
      [act|action=accept|accepted|allow|allowed|permit|permitted|pass|passed|req_passed|delivered].name=<general>|
      log|log event|consolidated log event|traffic log event|normal|http|https|http request|mail|email|message
    # Check Point names a connection after its service.
    - "[deviceVendor=check*point][deviceProduct=*firewall*|application control|url filtering][severity=unknown].act=accept"
  unless:
    - severity=7|8|9|10|high|very*high|critical
    - >-
      name|cat=*attack*|*exploit*|*malware*|*malicious*|*virus*|*threat*|*intrusion*|*suspicious*|*anomal*|*botnet*|*phish*|
      *spyware*|*trojan*|*ransom*|*scan*|*inject*|*violation*|*alert*|*detect*|*c2*|*c&c*|*command*|*blacklist*
    - "*Verdict=malicious|positive|suspect*|infected"
    - >-
      [*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name][*MalwareName|*VirusName|
      *ThreatName|*malware_name|*virus_name|*threat_name!=none|n/a|-|unknown]
    - Protection Name
title:
  from:
    - "*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name"
    - Protection Name|name
    - signatureId
    - cat|msg
  note: the first that is more than a number. Some products have the name of the attack in a field of their own
source: {from: deviceProduct, note: "in lower case, or `cef`"}
severity: {from: severity, note: "0 to 3 low, 4 to 6 medium, 7 and 8 high, 9 and 10 critical, or a word"}
command_server:
  - "name|cat|malware_action=*command and control*|*command-and-control*|*command & control*|*c&c*|*botnet*|cnc|cnc *|c2|c2 *"
observed_at: {from: rt|end|start|syslog_time|*eventtime, zone_from: dtz}
tlp: {from: tlp, note: an own field with this name}
description: msg|reason
details: {vendor: deviceVendor, product: deviceProduct, signature: signatureId, category: cat, action: act, protocol: proto, port: dpt, file: filePath|fname}
affected_assets: {from: [wazuh_agent, wazuh_agent_ip], note: "for Wazuh, the agent in `Location`"}
connection:
  client: src|c6a2|sourceAddress|src_ip
  server: dst|c6a3|destinationAddress|dst_ip
  translated_server: destinationTranslatedAddress
  requested: "request|requestUrl|[requestMethod=CONNECT].dhost"
  port: dpt
  method: requestMethod
own_hosts:
  - [src|c6a2|sourceAddress|src_ip, shost|sourceHostName]
  - [dst|c6a3|destinationAddress|dst_ip, "[src|sourceAddress|src_ip|request!].dhost"]
hosts:
  - [dst|c6a3|destinationAddress|dst_ip, dhost|destinationHostName, request|requestUrl]
programs:
  - {hashes: "fileHash|*sha256|*sha1|*md5", path: [filePath, fname]}
sensor: dvchost|dvc|syslog_host
accounts: [suser|sourceUserName|username, duser|destinationUserName]
iocs: oldFileHash
carries: [rawEvent, "[deviceProduct=Wazuh|OSSEC*].msg"]
