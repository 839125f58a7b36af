format: sentinel
product: Microsoft Sentinel incident
note: Use the webhook of an automation if you can. It contains the hosts and addresses of an incident, but the API does not.
when: [properties.title, properties.incidentNumber]
title: properties.title
severity: properties.severity
observed_at: properties.lastActivityTimeUtc|properties.firstActivityTimeUtc|properties.createdTimeUtc
incidents: true
external_id: name
changed_at: properties.lastModifiedTimeUtc
closed: {from: properties.status, values: [closed]}
description: properties.description
details: {incident: properties.incidentNumber, link: properties.incidentUrl}
affected_assets:
  - properties.relatedEntities.properties.hostName
  - properties.relatedEntities.properties.mailboxPrimaryAddress
  - properties.relatedEntities.properties.resourceId
accounts: properties.relatedEntities.properties.accountName
hosts:
  - properties.relatedEntities.properties.address
  - properties.relatedEntities.properties.url
  - properties.relatedEntities.properties.domainName
iocs: properties.relatedEntities.properties.hashValue
mitre_techniques: properties.additionalData.techniques
