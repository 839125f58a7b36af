# IDs and texts: Cisco Secure Firewall ASA Series Syslog Messages.
format: ciscoasa
product: Cisco ASA, and the same messages of FTD
note: |-
  Spoofing, attacks with malformed packets, signatures (4000nn), traffic of the botnet filter (338nnn), and the attackers
  and targets that threat detection names are alerts, and so are [critical events](#critical-events-of-firewalls). The
  site skips all other messages, including connections that an access list has denied, and the drop rates of 733100.
line:
  contains: ["%ASA-", "%FTD-", "%NGIPS-"]
  pattern: '^[^=|{,%]*%(?:ASA|FTD|NGIPS)-(?:[a-z]*-)?(?P<level>[0-7])-(?P<id>[0-9]+)'
  extract:
    - '%\S+ +(?P<text>.*)'
    - 'ID?P?S:[0-9]+:? (?P<signature>.+?) from '
    - ' from \(?(?:[\w-]*[g-zG-Z][\w-]*:)??(?P<src>[0-9]+(?:\.[0-9]+){3}|[0-9a-fA-F]*:[0-9a-fA-F:]+)'
    - ' to \(?(?:[\w-]*[g-zG-Z][\w-]*:)??(?P<dst>[0-9]+(?:\.[0-9]+){3}|[0-9a-fA-F]*:[0-9a-fA-F:]+)'
    - '(?P<src>[0-9a-fA-F.:]+)\)? (?:is attacking|to shun list)'
    - '(?P<target>[0-9a-fA-F.:]+)\)? is targeted|Server (?P<target>[0-9a-fA-F.:]+)/'
    - ' list: (?P<domain>[\w.-]+\.[a-zA-Z]{2,})'
    - 'threat-level: (?P<threat_level>[\w-]+)'
when: ["id!=43000*"]
only:
  - >-
    [id=106016|106017|106020|106021|106022|4000*|33800*|33820*|733101|733102|733104|733105]|
    [level=0|1|2][id!=106001|106002|106006|106007|106013|106018|106023|106100|106102|106103|109011|815002]
title:
  from: [signature, id, text]
  note: the name of the signature, or a text for the ID
  values:
    106016: IP spoofing
    106017: Land attack
    106020: Teardrop attack
    106021: Reverse path check failed
    106022: Connection spoofing
    338001: Traffic from a botnet domain
    338002: Traffic to a botnet domain
    338003: Traffic from a botnet address
    338004: Traffic to a botnet address
    338005: Dropped traffic from a botnet domain
    338006: Dropped traffic to a botnet domain
    338007: Dropped traffic from a botnet address
    338008: Dropped traffic to a botnet address
    338201: Traffic from a suspicious domain
    338202: Traffic to a suspicious domain
    338203: Dropped traffic from a suspicious domain
    338204: Dropped traffic to a suspicious domain
    733101: Scanning attack
    733102: Scanning host shunned
    733104: SYN flood
    733105: SYN flood
severity:
  from: threat_level|[id=106016|106021].id|level
  values: {none: info, very-low: info, 106016: low, 106021: low, 0: critical, 1: high, 2: high, 3: medium, 4: medium, 5: low, 6: info, 7: info}
  note: >-
    the threat level, or the level of syslog: 0 critical, 1 and 2 high, 3 and 4 medium, 5 low. 106016 and 106021 are low,
    because a wrong route causes them too
command_server:
  - "id=338002|338004|338006|338008"
observed_at: syslog_time
description: text
details: {firewall: syslog_host, message: id}
affected_assets: [target, "[id=106016|106017|106021|106022].dst"]
connection: {client: src}
hosts:
  - "[id!=1060*].src|[id=106020].src" # the other packets have a forged address
  - "[id!=1060*].dst|[id=106020].dst"
  - domain
sensor: syslog_host
