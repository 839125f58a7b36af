format: splunk
product: Splunk Enterprise Security notable event, and webhook of an alert
# A search that was not saved has no name. If its result contains a record, the webhook is only an envelope.
when: ["search_name|[sid][result._raw!][result.search_name!].results_link"]
fields:
  query: {from: query|result.query, pattern: '^[\w-]+(?:\.[\w-]+)+\.?$'} # only a name, and no query of a database
title:
  from: rule_title|result.rule_title|search_name|sid
  variables: [., result]
  note: with the value of the field in place of each `$name$`
severity: urgency|severity|result.urgency|result.severity
observed_at: _time|result._time
incidents: true
external_id: event_id|result.event_id
changed_at: review_time|result.review_time
closed: {from: status_label|result.status_label, values: [closed, resolved]}
description: {from: rule_description|result.rule_description, variables: [., result]}
details: {search: search_name, link: results_link}
connection:
  client: src_ip|result.src_ip|src|result.src
  server: dest_ip|result.dest_ip|dest|result.dest
  requested: url|result.url
  port: dest_port|result.dest_port
  method: http_method|result.http_method
own_hosts:
  - [src_ip|result.src_ip, src|result.src, src_host|result.src_host]
  - [dest_ip|result.dest_ip, "[src|src_ip|url!].dest|result[src|src_ip|url!].dest"]
  - "[risk_object_type=system].risk_object|result[risk_object_type=system].risk_object"
hosts:
  - [dest_ip|result.dest_ip, dest|result.dest, dest_host|result.dest_host, url|result.url]
  - dest_name|result.dest_name
  - query
accounts:
  - user|result.user
  - src_user|result.src_user
  - "[risk_object_type=user].risk_object|result[risk_object_type=user].risk_object"
programs:
  - {hashes: file_hash, path: [file_path, file_name]}
  - {in: result, hashes: file_hash, path: [file_path, file_name]}
sensor: orig_host|result.orig_host|host|result.host|dvc|result.dvc
mitre_techniques:
  - annotations.mitre_attack|annotations.mitre_attack.mitre_technique_id
  - result.annotations.mitre_attack|result.annotations.mitre_attack.mitre_technique_id
carries: [orig_raw|result.orig_raw, _raw|result._raw]
inner_title: Threat_Name|result.Threat_Name
