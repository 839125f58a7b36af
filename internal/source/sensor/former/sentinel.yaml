format: sentinel
when: [properties.title, properties.incidentNumber]
title: properties.title
severity: properties.severity
observed_at: properties.lastActivityTimeUtc|properties.firstActivityTimeUtc|properties.createdTimeUtc
external_id: name
closed: {from: properties.status, values: [closed]}
description: properties.description
details: {incident: properties.incidentNumber, link: properties.incidentUrl}
affected_assets: [properties.relatedEntities.properties.hostName, properties.relatedEntities.properties.accountName]
hosts:
  - properties.relatedEntities.properties.address
  - properties.relatedEntities.properties.url
  - properties.relatedEntities.properties.domainName
iocs: properties.relatedEntities.properties.hashValue
mitre_techniques: properties.additionalData.techniques
