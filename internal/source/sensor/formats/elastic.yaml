format: elastic
product: Elastic Security alert
note: The site skips building blocks, which Kibana hides too.
when: [kibana.alert.rule.name|signal.rule.name]
only: ["kibana.alert.building_block_type|kibana.alert.rule.building_block_type|signal.rule.building_block_type!"]
title: kibana.alert.rule.name|signal.rule.name
severity: kibana.alert.severity|signal.rule.severity
observed_at: kibana.alert.original_time|signal.original_time|@timestamp
incidents: true
external_id: kibana.alert.uuid
changed_at: kibana.alert.workflow_status_updated_at|@timestamp
closed: {from: kibana.alert.workflow_status, values: [closed]}
description: kibana.alert.reason|kibana.alert.rule.description
details: {rule: kibana.alert.rule.uuid, link: kibana.alert.url}
affected_assets: [host.name|host.hostname, host.ip]
workloads:
  - [kubernetes.namespace, kubernetes.pod.name]
connection:
  client: source.ip
  server: destination.ip
  requested: [url.domain, url.full|url.original]
  port: destination.port
  method: http.request.method
hosts:
  - [source.ip, source.domain]
  - [destination.ip, destination.domain, url.domain, url.full]
  - dns.question.name
programs:
  - {in: [file, process, dll], hashes: hash.*, path: executable|path|name}
accounts: [user.name, user.target.name]
mitre_techniques: [kibana.alert.rule.threat.technique.subtechnique.id, kibana.alert.rule.threat.technique.id, threat.technique.subtechnique.id, threat.technique.id]
iocs: threat.enrichments.matched.atomic
carries: [event.original, kibana.alert.original_event.original, message]
inner_title: winlog.event_data.Threat Name|winlog.event_data.threat_name
