format: securityonion
product: Security Onion, alert of a Sigma rule
when: [sigma_level, rule.name, event_data]
title: rule.name
severity: sigma_level
observed_at: event_data.@timestamp|@timestamp
external_id: [event_data._id, rule.uuid]
description: event_data.process.command_line|event_data.message
details: {rule: rule.uuid, dataset: event_data.event.dataset}
affected_assets: [event_data.host.name|event_data.host.hostname, event_data.host.ip]
connection:
  client: event_data.source.ip
  server: event_data.destination.ip
  requested: [event_data.url.domain, event_data.url.full]
  port: event_data.destination.port
  method: event_data.http.request.method
hosts:
  - event_data.source.ip
  - [event_data.destination.ip, event_data.url.domain, event_data.url.full]
  - event_data.dns.question.name|event_data.dns.query.name
programs:
  - {in: [event_data.file, event_data.process], hashes: hash.*, path: executable|path|name}
accounts: event_data.user.name
carries: [event_data.event.original, event_data.message]
inner_title: event_data.winlog.event_data.Threat Name|event_data.winlog.event_data.threat_name
