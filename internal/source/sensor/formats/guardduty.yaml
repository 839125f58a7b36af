format: guardduty
product: AWS GuardDuty finding
note: The names of the fields can begin with a capital letter, as in responses of the API.
when: [schemaVersion, title, type, resource.resourceType]
title: title
severity: {from: severity, note: "below 4 low, below 7 medium, below 9 high, from 9 critical"}
observed_at: service.eventLastSeen|updatedAt|createdAt
incidents: true
external_id: id
changed_at: updatedAt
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
  - resource.ecsClusterDetails.name
  - resource.containerDetails.name|resource.containerDetails.id
  - service.detection.sequence.resources.name|service.detection.sequence.resources.uid
workloads:
  - - resource.kubernetesDetails.kubernetesWorkloadDetails.namespace
    - resource.kubernetesDetails.kubernetesWorkloadDetails.name
accounts:
  - resource.accessKeyDetails.userName
  - resource.kubernetesDetails.kubernetesUserDetails.username
  - resource.rdsDbUserDetails.user
  - service.detection.sequence.actors.user.name
hosts:
  - service.action.networkConnectionAction.remoteIpDetails.ipAddressV4
  - service.action.awsApiCallAction.remoteIpDetails.ipAddressV4
  - service.action.kubernetesApiCallAction.remoteIpDetails.ipAddressV4
  - service.action.rdsLoginAttemptAction.remoteIpDetails.ipAddressV4
  - service.action.portProbeAction.portProbeDetails.remoteIpDetails.ipAddressV4
  - service.action.dnsRequestAction.domain
  - service.detection.sequence.endpoints.ip
  - service.detection.sequence.endpoints.domain
iocs:
  - service.ebsVolumeScanDetails.scanDetections.threatDetectedByName.threatNames.filePaths.hash
  - service.malwareScanDetails.threats.itemPaths.hash
