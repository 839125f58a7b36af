# Fields: Sophos Firewall syslog guide, in both of its formats.
format: sophos
product: Sophos Firewall (SFOS)
note: |-
  Intrusions, floods, viruses, advanced threats, files that the sandbox has denied, attacks on web applications, and
  requests to malicious sites are alerts. The site skips traffic, spam, system events, and what other filters have blocked.
  A log of an unknown type is an alert, and so is a [critical event](#critical-events-of-firewalls).
line:
  contains: [log_component=]
  pattern: '^[^=|{,%]*='
  pairs: "="
when: [log_type, log_component]
only:
  - >-
    [log_type=IDP|IPS|ATP]|[log_type=Anti-Virus][log_subtype=Virus|PUA]|[log_type=Sandbox|Zero*][log_subtype=Denied]|
    [log_type=WAF][reason][reason!=-]|[log_component=DoS Attack]|
    [category|http_category=malware|spyware*malware|phishing|phishing*fraud|command*control]|
    [log_subtype!=Allowed][category|http_category=*malware*|phishing*]|
    [log_type!=Firewall|Content Filtering|Event|Anti-Spam|Anti-Virus|WAF|Sandbox|Zero*|System Health|Wireless*|SD-WAN|SSL*|
    *Heartbeat]|[priority|severity=critical|alert|emergency]
title:
  from:
    - signature_msg|[log_type=IDP|IPS].message|threatname|virus|malware
    - "[log_type=Event|System Health].message"
    - "[log_type=WAF].reason|[log_type=Firewall|Event|System Health].log_component|log_type"
  values: {Sandbox: Malicious file in the sandbox, Content Filtering: Request to a malicious site}
severity:
  from: "[log_type=ATP|WAF|Content Filtering].log_type|detection_severity|rule_priority|priority|severity"
  values: {1: critical, 2: high, 3: medium, 4: low, 5: info, notification: low, ATP: high, WAF: medium, Content Filtering: medium}
command_server:
  - "category|http_category|classification=*command*control*|malware-cnc"
  - "signature_msg|message=MALWARE-CNC*"
observed_at:
  from: timestamp
  otherwise: {from: date, with: time, zone_from: timezone, otherwise: syslog_time}
details: {firewall: device_id|device_serial_id, type: log_type, action: log_subtype, classification: classification, category: category|http_category, signature: signature_id, protocol: protocol, port: dst_port, file: filename|file_name, reason: extra|reason}
affected_assets: "[log_type=WAF].localip|[log_type=WAF].dst_ip"
own_hosts: "[log_type=WAF].server"
connection:
  client: src_ip|sourceip
  server: dst_ip|destinationip
  translated_server: tran_dst_ip|dst_trans_ip
  query: "[log_component=DNS].url|[log_component=DNS].domainname|[log_component=DNS].domain"
  rated: "[log_type=ATP|Content Filtering].url"
  requested: [domainname|domain, url]
  port: dst_port
hosts:
  - src_ip|sourceip
  - [dst_ip|destinationip, "[log_component!=DNS].domainname|[log_component!=DNS].domain", "[log_type!=ATP].url"]
  - "[log_type=ATP].url"
iocs: [sha1sum, sha256sum|file_hash]
sensor: device_id|device_serial_id|syslog_host
accounts: [user_name|login_user, to_email_address|recipient]
