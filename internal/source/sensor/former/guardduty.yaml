format: guardduty
when: [schemaVersion, title, type, resource.resourceType]
title: title
severity: {from: severity, note: "below 4 low, below 7 medium, below 9 high, from 9 critical"}
observed_at: service.eventLastSeen|updatedAt|createdAt
external_id: id
closed: {from: service.archived, values: ["true"]}
description: description
details: {type: type, account: accountId, region: region, count: service.count}
asset_type: resource.resourceType
affected_assets:
  - resource.instanceDetails.instanceId
  - resource.eksClusterDetails.name
  - resource.s3BucketDetails.name
  - resource.rdsDbInstanceDetails.dbInstanceIdentifier
  - resource.lambdaDetails.functionName
  - resource.accessKeyDetails.userName
hosts:
  - service.action.networkConnectionAction.remoteIpDetails.ipAddressV4
  - service.action.awsApiCallAction.remoteIpDetails.ipAddressV4
  - service.action.kubernetesApiCallAction.remoteIpDetails.ipAddressV4
  - service.action.rdsLoginAttemptAction.remoteIpDetails.ipAddressV4
  - service.action.portProbeAction.portProbeDetails.remoteIpDetails.ipAddressV4
  - service.action.dnsRequestAction.domain
