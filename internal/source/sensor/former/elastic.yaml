format: elastic
when: [kibana.alert.rule.name|signal.rule.name]
title: kibana.alert.rule.name|signal.rule.name
severity: kibana.alert.severity|signal.rule.severity
observed_at: kibana.alert.original_time|signal.original_time|@timestamp
external_id: kibana.alert.uuid
closed: {from: kibana.alert.workflow_status, values: [closed]}
description: kibana.alert.reason|kibana.alert.rule.description
details: {rule: kibana.alert.rule.uuid, link: kibana.alert.url}
affected_assets: [host.name, host.ip]
hosts:
  - [source.ip, source.domain]
  - [destination.ip, destination.domain, url.full]
  - dns.question.name
iocs: [file.hash.*, process.hash.*, dll.hash.*]
mitre_techniques: [kibana.alert.rule.threat.technique.subtechnique.id, kibana.alert.rule.threat.technique.id]
