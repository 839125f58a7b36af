format: defender
product: Microsoft Defender XDR (alert of Microsoft Graph or of the API of Defender for Endpoint)
when: [createdDateTime|alertCreationTime, severity, title]
title: title
severity: severity
observed_at: lastActivityDateTime|lastEventTime|firstActivityDateTime|firstEventTime|createdDateTime|alertCreationTime
incidents: true
external_id: id
changed_at: lastUpdateDateTime|lastUpdateTime
closed: {from: status, values: [resolved]}
description: description
details: [serviceSource|detectionSource, category, incidentId, alertWebUrl]
affected_assets:
  - evidence.deviceDnsName|computerDnsName
  - evidence.ipInterfaces
  - evidence.primaryAddress|evidence.recipientEmailAddress
  - evidence.resourceId
hosts: [evidence.ipAddress, evidence.url, evidence.urls, "evidence[entityType!=User][accountName!][userAccount!].domainName"]
programs:
  - {in: [evidence, evidence.fileDetails, evidence.imageFile], hashes: [sha256, sha1], path: [filePath, fileName]}
accounts:
  - evidence.userAccount.userPrincipalName|evidence.userPrincipalName|evidence.userAccount.accountName|evidence.accountName|relatedUser.userName
iocs:
  - evidence.senderIp
  - evidence.p1Sender.emailAddress
  - evidence.p2Sender.emailAddress
mitre_techniques: mitreTechniques
