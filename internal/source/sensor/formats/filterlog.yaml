# Columns: pfSense documentation, "Raw Filter Log Format".
format: filterlog
product: Packet filter of pfSense and OPNsense
note: |-
  Passed and blocked packets are no alerts, so the site skips them. The alerts of Suricata on these firewalls have the
  format fastlog or suricata.
line:
  contains: [",in,", ",out,"]
  pattern: '^[^=|{,%]*,[0-9]*,'
  columns: {action: 7, direction: 8, ip_version: 9}
when: [action, direction=in|out, ip_version=4|6]
