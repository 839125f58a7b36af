# Columns: PAN-OS Administrator's Guide, "Syslog Field Descriptions".
# CEF and LEEF: the vendor's templates for ArcSight and QRadar. The columns of the cloud have the order of its JSON.
format: panos
product: Palo Alto Networks PAN-OS and Strata Logging Service
note: |-
  The site reads the default syslog format, CEF and LEEF, and also the CSV and JSON of the cloud log service (Prisma
  Access). Threat logs, correlated events, connections that an external dynamic list has blocked, and logs of an unknown
  type are alerts, and so are [critical events](#critical-events-of-firewalls). It skips all other logs and benign files.
  A URL is an alert if its category is malware, phishing,
  ransomware, command-and-control or compromised-website, or if a category of your own has blocked it. The logs of file
  blocking and data filtering are alerts from the severity medium on. The
  [mapping](../../internal/source/sensor/formats/panos.yaml) defines the names in the table for each encoding.
line:
  # A text that begins with a comma takes long to find among many commas.
  contains: ["THREAT,", "TRAFFIC,", "SYSTEM,", "CONFIG,", "CORRELATION,", "USERID,", "GLOBALPROTECT,", ",HIP", "DECRYPTION,", ",AUTH", "IPTAG,", "GTP,", "SCTP,", "START,", "END,", "AUDIT,"]
  pattern: '^[^=|{,%]*,[0-9]'
  columns: {
    serial: 3, type: 4, subtype: 5, time_generated: 7, src: 8, dst: 9, natdst: 11, rule: 12, srcuser: 13, dstuser: 14,
    app: 15, dport: 26, proto: 30, action: 31, misc: 32, threat: 33, category: 34, severity: 35, filedigest: 44, xff: 49,
    device_name: 60, thr_category: 70, url_categories: 76, xff_ip: 80, time_108: 108, time_110: 110,
    traffic_device: 53, src_edl: 96, dst_edl: 97, time_103: 103,
    correlated_user: 9, correlated_severity: 12, correlated_object: 20, evidence: 22,
  }
when: ["type=THREAT|TRAFFIC|SYSTEM|CONFIG|CORRELATION|USERID|GLOBALPROTECT|HIP*|DECRYPTION|AUTH*|IPTAG|GTP|SCTP|START|END|AUDIT"]
encodings:
  # CEF. The firewall writes the type as the name, and the cloud (LF) as the ID. Other events have the format cef.
  - when:
      - deviceVendor=Palo Alto*
      - deviceProduct=PAN-OS|LF
      - name|signatureId=THREAT|TRAFFIC|SYSTEM|CONFIG|CORRELATION|USERID|GLOBALPROTECT|HIPMATCH|HIP-MATCH|DECRYPTION|AUTH|AUTHENTICATION|IPTAG|GTP|SCTP|START|END|AUDIT|DNS
    fields:
      product: deviceProduct
      type: "[deviceProduct=LF].signatureId|[signatureId=THREAT|TRAFFIC|GLOBALPROTECT].signatureId|name"
      subtype: {from: ["[signatureId=THREAT].name", signatureId, cat], pattern: '^([a-z-]+)(?: |$)'}
      threat: "[signatureId=SYSTEM].PanOSEventName|[signatureId=SYSTEM].PanOSEventID|PanOSThreatID|*ThreatName|[signatureId=*(*)].signatureId|cat|PanOSFileType|msg"
      severity:
        from: "[deviceProduct=PAN-OS].severity"
        values: {1: informational, 2: low, 3: medium, 4: high, 5: critical}
        otherwise: {from: PanOSSeverity|PanOSVendorSeverity|severity, values: {1: informational, 2: low, 3: low}}
      time_110: PanTimeHighRes
      time_generated: "[deviceProduct=LF].start|rt|start"
      serial: deviceExternalId
      device_name: dvchost|DeviceName
      src: src|c6a2
      dst: dst|c6a3|PanOSDNSResolverIP
      natdst: destinationTranslatedAddress
      rule: cs1
      srcuser: suser0|suser
      dstuser: duser0|duser
      dport: dpt
      action: act
      misc: {from: request|filePath|PanOSFQDN, pattern: '(?s)^"?(.*?)"?$'}
      category: cs2|PanOSVerdict|PanOSDNSCategory
      url_categories: PanOSURLCatList|PanOSURLCategoryList
      thr_category: PanOSThreatCategory
      filedigest: fileHash|PanOSFileHash
      xff: PanOSXForwarderfor|PanOSX-Forwarded-For
      xff_ip: PanXFFIP|PanOSX-Forwarded-ForIP
      src_edl: PanSrcEDL|PanOSSourceEDL
      dst_edl: PanDstEDL|PanOSDestinationEDL
      correlated_user: suser
      correlated_object: "*ObjectName|Object Name"
      evidence: msg|PanOSEventDescription
  # LEEF. Newer templates use the names of the cloud.
  - when: [vendor=Palo Alto*, product=PAN-OS*|LF|Next Generation Firewall|Prisma Access, "cat|[product=LF]"]
    fields:
      type: "[product=LF].eventID|cat"
      subtype: Subtype|[product=LF].cat
      threat: "[cat|eventID=SYSTEM].EventName|ThreatID|eventID"
      severity: {from: Severity|VendorSeverity|sev, values: {1: informational, 2: low, 3: medium, 4: high, 5: critical}}
      time_110: TimeGeneratedHighResolution
      time_generated: "devTime|[devTimeFormat=*GMT].devTimeFormat|ReceiveTime|TimeReceived"
      serial: SerialNumber|DeviceSN
      device_name: DeviceName|identHostName
      natdst: dstPostNAT
      rule: RuleName|Rule
      srcuser: SourceUser|usrName
      dstuser: DestinationUser
      app: Application
      dport: dstPort
      misc: {from: Miscellaneous|URL|FileName|FQDN, pattern: '(?s)^"?(.*?)"?$'}
      category: URLCategory|Verdict|DNSCategory|[Subtype=url][eventID!=*(*)].eventID
      url_categories: URLCategoryList
      thr_category: ThreatCategory
      filedigest: FileDigest|FileHash
      xff: X-Forwarded-For|identSrc
      xff_ip: X-Forwarded-ForIP
      src_edl: SourceEDL
      dst_edl: DestinationEDL
      correlated_user: SourceUser|usrName
      correlated_object: ObjectName
      evidence: msg|EventDescription
  # These logs have their severity in other columns. The second one is of the cloud.
  - when: [line_format=panos, type=SYSTEM]
    line:
      contains: ["SYSTEM,"]
      pattern: '^[^=|{,%]*,[0-9]'
      columns: {serial: 3, type: 4, subtype: 5, time_generated: 7, threat: 9, severity: 14, evidence: 15, device_name: 23, time_110: 26}
  - when: [line_format=panos, type=SYSTEM]
    line:
      contains: ["SYSTEM,"]
      pattern: '^[0-9-]+T[0-9:.]+Z,'
      columns: {serial: 2, type: 3, subtype: 4, time_generated: 6, threat: 8, severity: 10, evidence: 11, device_name: 18, time_110: 21}
  - when: [line_format=panos, type=GTP]
    line:
      contains: ["GTP,"]
      pattern: '^[^=|{,%]*,[0-9]'
      columns: {serial: 3, type: 4, time_generated: 7, src: 8, dst: 9, rule: 12, action: 31, threat: 32, severity: 42}
  - when: [line_format=panos, type=SCTP]
    line:
      contains: ["SCTP,"]
      pattern: '^[^=|{,%]*,[0-9]'
      columns: {serial: 3, type: 4, time_generated: 7, src: 8, dst: 9, rule: 12, action: 32, device_name: 38, severity: 43}
  # JSON and CSV of the cloud. From column 29 on, each kind of log has its own order.
  - when: [LogType, DeviceSN|LogSourceID, TimeReceived|TimeGenerated|LogTime|EventTime]
    line:
      contains: ["Z,"]
      pattern: '^[0-9-]+T[0-9:.]+Z,[\w-]+,[A-Z_]+,[\w-]*,[0-9]+\.[0-9]+,[0-9-]+T'
      columns: {
        TimeReceived: 1, DeviceSN: 2, LogType: 3, Subtype: 4, TimeGenerated: 6, SourceAddress: 7, DestinationAddress: 8,
        NATDestination: 10, Rule: 11, SourceUser: 12, DestinationUser: 13, Application: 14, DestinationPort: 24,
        Protocol: 27, Action: 28, FileName: 29, c30: 30, VendorSeverity: 31, c37: 37, c40: 40, c44: 44, c47: 47, c50: 50,
        c58: 58, c60: 60, c64: 64, c85: 85, c90: 90, c91: 91, c92: 92, c97: 97,
      }
    fields:
      type: LogType
      threat: "[LogType=SYSTEM].EventName|[LogType=DNS].ThreatName|ThreatID|FileType|[Subtype!=file].c30"
      severity: VendorSeverity|Severity
      time_110: {from: [TimeGeneratedHighResolution, c85, c90, c92, c97], pattern: '^2.*T.*Z$'}
      time_generated: TimeGenerated|EventTime|TimeReceived|LogTime
      serial: DeviceSN|LogSourceID
      device_name: "DeviceName|LogSourceName|[LogType=TRAFFIC].c47|[Subtype=url].c47|[Subtype=file].c44|c50"
      src: SourceAddress
      dst: DestinationAddress|DNSResolverIP
      natdst: NATDestination
      srcuser: SourceUser
      dstuser: DestinationUser
      app: Application
      dport: DestinationPort
      proto: Protocol
      misc: URL|FileName|FQDN
      category: "[Subtype=wildfire].Verdict|URLCategory|DNSCategory|[Subtype=url|file].c30"
      url_categories: "URLCategoryList|[Subtype=url].c60"
      thr_category: ThreatCategory|c58
      filedigest: FileHash|c37
      xff: "X-Forwarded-For|[Subtype=url].c40"
      xff_ip: X-Forwarded-ForIP|c64
      src_edl: SourceEDL|c90
      dst_edl: DestinationEDL|c91
      evidence: "[LogType=SYSTEM].EventDescription|evidence"
fields:
  critical: "[severity=critical].type|[product][severity=9|10].type"
  malicious:
    from: [category, url_categories]
    pattern: '(?i)(?:^|[,"]) *(compromised-website|malware|malware-sites|phishing|phishing-and-other-frauds|ransomware|command-and-control)(?:[,"]|$)'
  # The name of a DNS signature contains the domain. For a list, only misc has it.
  domain: {from: "[subtype=spyware].threat", pattern: '(?:^|Query \()[\w.-]+:([\w.-]+\.[a-z]{2,})\)?\([0-9]+\)$'}
  queried:
    from: >-
      [type=DNS].misc|[subtype=spyware][thr_category=domain-edl|dns*].misc|[subtype=spyware][app=dns|dns-base].misc|
      [action=sinkhole].misc|[threat=*(12000000)].misc
    pattern: '^[\w.-]+\.[\w.-]+$'
  request: {from: "[subtype=url].subtype", values: {url: Request to a site on a block list}}
  forwarded_user: {from: srcuser, pattern: '^x-fwd-for: *(.+)'}
  firewall: "[type=TRAFFIC].traffic_device|device_name|syslog_host"
  list: "[type=TRAFFIC][action!=allow].src_edl|[type=TRAFFIC][action!=allow].dst_edl"
only:
  - >-
    [type!=TRAFFIC|SYSTEM|CONFIG|USERID|GLOBALPROTECT|HIP*|DECRYPTION|AUTH*|IPTAG|GTP|SCTP|START|END|TUNNEL|AUDIT]|
    [src_edl|dst_edl].list|critical
routine:
  if:
    - subtype=url
    - "[subtype=file|data].severity=informational|low"
    - "[subtype=wildfire].category=benign"
    - "[type=DNS].category=benign"
  unless:
    - malicious|critical
    # A list of URLs appears as a category with the name of the list. These are the categories of the vendor.
    - >-
      [subtype=url][action=block-url|deny|drop*|reset*][category!=abortion|abused-drugs|adult*|ai-*|alcohol-and-tobacco|any|
      artificial-intelligence|auctions|business-and-economy|computer-and-internet-info|content-delivery-networks|
      copyright-infringement|cryptocurrency|dating|dynamic-dns|educational-institutions|encrypted-dns|
      entertainment-and-arts|extremism|file-converter|financial-services|gambling|games|government|grayware|hacking|
      health-and-medicine|high-risk|home-and-garden|hunting-and-fishing|insufficient-content|
      internet-communications-and-telephony|internet-portals|job-search|legal|low-risk|marijuana|medium-risk|military|
      motor-vehicles|music|newly-registered-domain|news|not-resolved|nudity|online-storage-and-backup|parked|peer-to-peer|
      personal-sites-and-blogs|philosophy-and-political-advocacy|private-ip-addresses|proxy-avoidance-and-anonymizers|
      questionable|real-estate|real-time-detection|recreation-and-hobbies|reference-and-research|religion|remote-access|
      scanning-activity|search-engines|sex-education|shareware-and-freeware|shopping|social-networking|society|sports|
      stock-advice-and-tools|streaming-media|swimsuits-and-intimate-apparel|training-and-tools|translation|travel|unknown|
      weapons|web-advertisements|web-based-email|web-hosting]
    # A template without the category does not show that the request is harmless.
    - "[subtype=url][category|url_categories!][severity!=informational]"
title:
  from:
    - "[type=SYSTEM][threat=general].evidence"
    - "[type=CORRELATION].correlated_object|[list].type|[subtype=url][malicious].subtype|request|threat"
    - "[threat!].subtype|[threat!].type"
  values:
    url: Request to a malicious site
    traffic: Connection with a host on a block list
source: {from: product, note: "`panos`, or the product in the header of CEF or LEEF in lower case"}
severity:
  from: "[type=CORRELATION].correlated_severity|[list].type|[subtype=url][severity=informational].subtype|severity"
  values: {url: medium, traffic: low}
  levels: {critical: 9, high: 7, medium: 4, low: 0}
  note: >-
    the firewall's numbers 1 to 5 are info to critical. A request is medium, although the firewall calls it
    informational. A blocked connection is low
command_server:
  - "category|url_categories|thr_category=*command-and-control*|c2|*-c2|botnet"
  - "threat=*command and control*"
observed_at:
  from: "[time_110=2*-*T*].time_110|[time_108=2*-*T*].time_108|[time_103=2*-*T*].time_103|time_generated|syslog_time"
  zone_from: dtz
tlp: "[deviceVendor].tlp"
description: "[type=CORRELATION|SYSTEM].evidence"
details: {firewall: firewall|serial, type: subtype, action: action, rule: "[type!=CORRELATION].rule", application: "[type!=CORRELATION].app", protocol: proto, port: dport, object: "[list!].misc", category: "[list!].category", list: list}
connection:
  client: src
  server: dst
  translated_server: natdst
  forwarded_for: ["[list!].xff", "[list!].xff_ip", forwarded_user]
  query: [domain, queried]
  rated: "[subtype=url].misc"
  proxied: "[app=http-proxy][misc=*.*/*].misc"
  requested: "[misc=*.*/*].misc"
  port: dport
hosts:
  - src
  - ["[type!=CORRELATION].dst", "[misc=*.*/*].misc|[subtype=url][misc=*.*].misc"]
iocs: "[list!].filedigest"
sensor: firewall
accounts:
  - "[type=CORRELATION].correlated_user|[type!=CORRELATION][forwarded_user!].srcuser"
  - "[type!=CORRELATION].dstuser"
