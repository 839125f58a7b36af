format: wazuh5
when: [wazuh.rule.title]
title: wazuh.rule.title
source: {text: wazuh}
severity: wazuh.rule.level
observed_at: "@timestamp"
external_id: event.doc_id
description: wazuh.rule.description|message|event.original
details: {rule: wazuh.rule.id, integration: wazuh.integration.name}
affected_assets: [wazuh.agent.name|host.name, host.ip]
hosts:
  - [source.ip|source.address, source.domain]
  - [destination.ip|destination.address, destination.domain, url.full|url.original]
  - dns.question.name
iocs: [file.hash.*, process.hash.*, vulnerability.id]
mitre_techniques: [wazuh.rule.mitre.subtechnique.id, wazuh.rule.mitre.technique.id]
