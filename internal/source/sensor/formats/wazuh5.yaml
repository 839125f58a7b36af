format: wazuh5
product: Wazuh 5 finding
when: [wazuh.rule.title]
title: wazuh.rule.title
source: {text: wazuh}
severity: wazuh.rule.level
observed_at: "@timestamp"
external_id: {from: event.doc_id, with: wazuh.rule.id, note: "with the rule, because several rules can match one event"}
description: wazuh.rule.description|message|event.original
details: {rule: wazuh.rule.id, integration: wazuh.integration.name}
affected_assets: [wazuh.agent.name|host.name, host.ip]
connection:
  client: source.ip
  server: destination.ip
  requested: [url.domain, url.full|url.original]
  port: destination.port
  method: http.request.method
hosts:
  - [source.ip|source.address, source.domain]
  - [destination.ip|destination.address, destination.domain, url.full|url.original]
  - dns.question.name
programs:
  # Most files that the integrity monitoring reports are harmless.
  - {in: "[event.dataset!=wazuh.fim].file|[wazuh.rule.level=high|critical].file", hashes: hash.*, path: path|name}
  - {in: process, hashes: hash.*, path: executable|path|name}
accounts: [user.name|process.real_user.name, user.target.name]
iocs: vulnerability.id
mitre_techniques: [wazuh.rule.mitre.subtechnique.id, wazuh.rule.mitre.technique.id]
carries: [event.original, message]
