# Fields and web categories: FortiOS Log Message Reference.
format: fortigate
product: Fortinet FortiGate
note: |-
  The site reads the syslog formats default, csv and rfc5424. Intrusions, floods, viruses, botnets, attacks on web
  applications, and requests to malicious or phishing sites are alerts. It skips traffic, system events, and what
  other filters have blocked.
line:
  contains: [logid=, log_id=]
  pattern: '^[^=|{,%]*='
  pairs: "="
  separators: [" ", ","]
# Other products of Fortinet have further types, whose threats this mapping would skip.
when: [logid|log_id, type=traffic|event|utm|anomaly|ips|dns|gtp]
only:
  - type!=traffic|event
  - >-
    attack|attack_name|virus|botnetdomain|botnetip|[type=ips]|[subtype=ips|waf]|[subtype=webfilter|dns*][cat=26|61]|
    [fsaverdict=malicious|high*]|[eventtype=infected|malware-list|outbreak-prevention]
title:
  from:
    - attack|attack_name|virus
    - "[cat=26|61].cat"
    - msg|constraint|eventtype|subtype
  values: {26: Request to a malicious site, 61: Request to a phishing site}
severity: severity|crlevel|level|pri
observed_at:
  from: eventtime
  otherwise: {from: date, with: time, zone_from: tz, otherwise: syslog_time}
description: msg
details: {firewall: devname, type: subtype, action: action|status, service: service, port: dstport|dst_port, request: url, file: filename, reference: ref}
hosts:
  - srcip|src
  - ["[qname!].dstip|dst", hostname, url]
  - botnetdomain|qname
  - botnetip
iocs: [analyticscksum, filehash]
sensor: devname|syslog_host
accounts: user|unauthuser
