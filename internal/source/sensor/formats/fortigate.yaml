# Fields and web categories: FortiOS Log Message Reference.
format: fortigate
product: Fortinet FortiGate
note: |-
  The site reads the syslog formats default, csv, rfc5424, cef and json. The table has the names of the default format.
  Intrusions, floods, viruses, botnets and their certificates, attacks on web applications, requests to malicious or
  phishing sites, what a threat feed or data loss prevention has blocked, failed logins of administrators, and security logs of an unknown
  subtype are alerts, and so are [critical events](#critical-events-of-firewalls). It skips other traffic, other system
  events, and what other filters have blocked.
line:
  contains: [logid=, log_id=]
  pattern: '^[^=|{,%]*='
  pairs: "="
  separators: [" ", ","]
# Other products of Fortinet have further types, whose threats this mapping would skip.
when: [logid|log_id, type=traffic|event|utm|anomaly|ips|dns|gtp]
encodings:
  - when: # CEF of FortiGate and of FortiAnalyzer
      - deviceVendor=Fortinet
      - >-
        FTNTFGTlogid|FortinetFortiGatelogid|FTNTFGTattack|FortinetFortiGateattack|FTNTFGTvirus|FortinetFortiGatevirus|
        FTNTFGTeventtime|FortinetFortiGateeventtime|[deviceProduct=FortiGate*].ad.logid
    prefixes: [FTNTFGT, FortinetFortiGate, ad.]
    fields:
      type: {from: cat|name, pattern: '^\w+'}
      cat: FTNTFGTcat|FortinetFortiGatecat|ad.cat
      catdesc: requestContext|*catdesc
      severity: FTNTFGTseverity|FortinetFortiGateseverity|ad.severity
      pri: deviceSeverity|severity # 6 to 8 in the header are critical, alert and emergency
      date: rt|end|start
      devname: dvchost|dvc
      srcip: src|c6a2
      dstip: dst|c6a3
      tranip: destinationTranslatedAddress
      dstport: dpt
      action: act
      service: app
      hostname: dhost
      url: request
      filename: fname
      user: duser|suser
  - when: ["deviceVendor|[vendor][product].eventID!", logid, type=traffic|event|utm|anomaly|ips|dns|gtp] # JSON
fields:
  # The crlevel of a traffic log repeats that of a security log.
  critical:
    from: [level|pri, severity, "[type!=traffic].crlevel"]
    pattern: '(?i)^(?:critical|alert|emergency|[678])$'
only:
  - >-
    [type!=traffic|event]|[srcthreatfeed|dstthreatfeed][action=deny]|[type=event][logid=0100032002|0100032021]|
    [critical][logid!=0101039426][action!=ssl-login-fail]
routine:
  if:
    - type=dns|gtp
    - >-
      subtype=webfilter|dns*|app-ctrl|virus|emailfilter|spam*|dlp|voip|ssl|ssh|file-filter|cifs|icap|casb|videofilter|
      sctp*|gtp*|pfcp*|forti-switch|debug
  unless:
    - critical
    - attack|attack_name|virus|botnetdomain|botnetip
    - "[subtype=dlp].action=block*"
    - appcat=botnet
    - logid=*062300 # the certificate of a command server
    - fsaverdict=malicious|high*
    - eventtype=infected|malware-list|outbreak-prevention
    - "[subtype=webfilter|dns*].cat=26|61"
    # Threat feeds have the categories 192 to 221.
    - >-
      [action=block*|redirect].cat=192|193|194|195|196|197|198|199|200|201|202|203|204|205|206|207|208|209|210|211|212|
      213|214|215|216|217|218|219|220|221
    - "[action=block*|redirect].domainfilterlist"
title:
  from:
    - attack|attack_name|virus
    - "[cat=26|61].cat|[type=traffic][srcthreatfeed|dstthreatfeed].type|[type=event].logdesc"
    - msg|constraint|eventtype|subtype|name|type
  values: {26: Request to a malicious site, 61: Request to a phishing site, traffic: Connection with a host on a block list}
source: {from: "[deviceVendor].deviceProduct", note: "`fortigate`, or the product in the header of CEF in lower case"}
severity:
  # crlevel is high for each denied connection.
  from: "[type=event][logid=0100032002|0100032021].logid|[type=event].type|[type=traffic].level|severity|crlevel|level|pri"
  values: {"0100032002": medium, "0100032021": medium, event: high}
  note: a failed login is medium, because each scanner causes one. Other system events are high
command_server:
  - "botnetdomain|botnetip"
  - "eventtype|appcat|catdesc=botnet*|command*control"
  - "attack=*.botnet"
  - "logid=*062300"
observed_at:
  from: eventtime
  otherwise: {from: date, with: time, zone_from: tz|dtz, otherwise: syslog_time}
tlp: "[deviceVendor].tlp"
description: msg
details: {firewall: devname, type: subtype, action: action|status, service: service, port: dstport|dst_port, request: url, file: filename, reference: ref, list: "srcthreatfeed|dstthreatfeed|domainfilterlist|[cat!=26|61].catdesc"}
connection:
  client: srcip|src
  server: dstip|dst
  translated_server: tranip
  forwarded_for: [forwardedfor, trueclntip]
  query: botnetdomain|qname
  rated: "[subtype=webfilter].hostname|[subtype=webfilter].url"
  requested: [hostname, url]
  port: dstport|dst_port
  method: httpmethod
hosts:
  - srcip|src
  - [dstip|dst, hostname, url]
  - botnetip
iocs: [analyticscksum, filehash]
sensor: devname|syslog_host
accounts: user|unauthuser
