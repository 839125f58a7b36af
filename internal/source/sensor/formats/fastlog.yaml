format: fastlog
product: fast.log of Suricata and Snort
note: The site also reads these alerts from syslog. If you can, read the file eve.json of the same sensor instead.
when: [signature, signature_id, priority, protocol]
title: signature
severity:
  from: priority
  values: {1: high, 2: medium, 3: low, 4: info}
  note: as for Suricata (EVE), so a successful attack is critical
observed_at: time|syslog_time
details: [classification, signature_id, protocol, action]
hosts: [source, destination]
