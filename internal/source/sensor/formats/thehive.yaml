format: thehive
product: TheHive alert
when: [sourceRef, title, type]
title: title
source: {from: source, note: "in lower case, or `thehive`"}
severity:
  from: severity
  values: {1: low, 2: medium, 3: high, 4: critical}
observed_at: date
incidents: true
external_id: [type, source, sourceRef]
changed_at: _updatedAt|updatedAt|_createdAt|createdAt
closed: {from: status, values: [ignored]}
tlp:
  from: tlp
  values: {0: clear, 1: green, 2: amber, 3: amber+strict, 4: red}
description: description
details: [type, sourceRef, tags]
hosts: "observables[dataType=hostname].data|artifacts[dataType=hostname].data"
iocs: ["observables[dataType!=filename].data", "artifacts[dataType!=filename].data"]
mitre_techniques: [tags, procedures.patternId]
