format: falconapi
product: CrowdStrike Falcon alert (API)
note: An automated lead is an alert. The site skips its signals, which have no severity.
when: [composite_id, severity_name|severity|score|type]
routine: {if: [type=signal], unless: [severity_name|severity]}
title: display_name|name
severity:
  from: severity_name|severity|score
  levels: {critical: 80, high: 60, medium: 40, low: 20, info: 0}
observed_at: timestamp|updated_timestamp|created_timestamp
incidents: true
external_id: composite_id
changed_at: updated_timestamp
closed: {from: status, values: [closed]}
description: description
details: {tactic: tactic, technique: technique, command: cmdline, link: falcon_host_link}
affected_assets:
  - device.hostname|hostname|[source_endpoint_address_ip4!].source_endpoint_host_name|host_names
  - device.local_ip
  - target_endpoint_host_name
own_hosts:
  - [source_ips, source_hosts]
  - [source_endpoint_address_ip4, "[source_endpoint_address_ip4].source_endpoint_host_name"]
hosts: [[destination_ips, destination_hosts]]
programs:
  - {hashes: [sha256, md5], path: [filepath, filename]}
accounts: [user_name|source_account_name|user_names, target_account_name]
iocs: [ioc_value, "ioc_context[ioc_type=hash_*|domain|ipv4|ipv6].ioc_value"]
mitre_techniques: [technique_id, mitre_attack.technique_id]
