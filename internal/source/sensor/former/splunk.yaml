format: splunk
when: [search_name]
title: rule_title|result.rule_title|search_name
severity: urgency|severity|result.urgency|result.severity
observed_at: _time|result._time
external_id: event_id|result.event_id
closed: {from: status_label|result.status_label, values: [closed, resolved]}
description: rule_description|result.rule_description
details: {search: search_name, user: user|result.user, link: results_link}
hosts:
  - [src_ip|result.src_ip, src|result.src, src_host|result.src_host]
  - [dest_ip|result.dest_ip, dest|result.dest, dest_host|result.dest_host, url|result.url]
  - dest_name|result.dest_name
sensor: host|result.host|dvc|result.dvc
iocs: [file_hash|result.file_hash]
mitre_techniques: [annotations.mitre_attack, result.annotations.mitre_attack]
