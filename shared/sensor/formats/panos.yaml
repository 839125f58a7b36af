# Columns: PAN-OS Administrator's Guide, "Threat Log Fields" and "Correlated Events Log Fields".
format: panos
product: Palo Alto Networks PAN-OS
note: |-
  The site reads the default syslog format. Threat logs and correlated events are alerts. It skips all other logs,
  benign files, and URLs unless their category is malware, phishing, ransomware or command-and-control. The logs of file
  blocking and data filtering are alerts from the severity medium on. Before PAN-OS 10, times have no zone.
line:
  contains: [",THREAT,", ",TRAFFIC,", ",SYSTEM,", ",CONFIG,", ",CORRELATION,", ",USERID,", ",GLOBALPROTECT,", ",HIP", ",DECRYPTION,", ",AUTH", ",IPTAG,", ",GTP,", ",SCTP,", ",START,", ",END,", ",AUDIT,"]
  pattern: '^[^=|{,%]*,[0-9]'
  columns: {
    serial: 3, type: 4, subtype: 5, time_generated: 7, src: 8, dst: 9, rule: 12, srcuser: 13, dstuser: 14, app: 15,
    dport: 26, proto: 30, action: 31, misc: 32, threat: 33, category: 34, severity: 35, filedigest: 44, device_name: 60,
    url_categories: 76, time_108: 108, time_110: 110,
    correlated_user: 9, correlated_severity: 12, correlated_object: 20, evidence: 22,
  }
  extract:
    - '(?:,|Query \()[\w.-]+:(?P<domain>[\w.-]+\.[a-z]{2,})\)?\([0-9]+\),'
when: ["type=THREAT|TRAFFIC|SYSTEM|CONFIG|CORRELATION|USERID|GLOBALPROTECT|HIP*|DECRYPTION|AUTH*|IPTAG|GTP|SCTP|START|END|AUDIT"]
only: [type=THREAT|CORRELATION]
routine:
  if: [subtype=url, "[subtype=file|data].severity=informational|low", "[subtype=wildfire].category=benign"]
  unless: ["category|url_categories=*malware*|*phishing*|*ransomware*|*command-and-control*"]
title:
  from: "[type=CORRELATION].correlated_object|[subtype=url].subtype|threat"
  values: {url: Request to a malicious site}
severity:
  from: "[type=CORRELATION].correlated_severity|[subtype=url][severity=informational].subtype|severity"
  values: {url: medium}
  note: a request to a malicious site is medium, although the firewall calls it informational
observed_at: "[time_110=2*-*T*].time_110|[time_108=2*-*T*].time_108|time_generated|syslog_time"
description: "[type=CORRELATION].evidence"
details: {firewall: device_name|syslog_host|serial, type: subtype, action: action, rule: "[type=THREAT].rule", application: "[type=THREAT].app", protocol: proto, port: dport, object: misc, category: category}
hosts:
  - src
  - ["[type=THREAT][domain!].dst|[type=THREAT][subtype!=spyware].dst", "[misc=*.*/*].misc"]
  - "[subtype=spyware].domain"
iocs: filedigest
sensor: device_name|syslog_host
accounts: ["[type=THREAT].srcuser|[type=CORRELATION].correlated_user", "[type=THREAT].dstuser"]
