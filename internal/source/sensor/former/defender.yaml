format: defender
when: [createdDateTime|alertCreationTime, severity, title]
title: title
severity: severity
observed_at: lastActivityDateTime|lastEventTime|firstActivityDateTime|firstEventTime|createdDateTime|alertCreationTime
external_id: id
closed: {from: status, values: [resolved]}
description: description
details: [serviceSource|detectionSource, category, incidentId, alertWebUrl]
affected_assets:
  - evidence.deviceDnsName|computerDnsName
  - evidence.ipInterfaces
  - evidence.userAccount.userPrincipalName|evidence.userPrincipalName|evidence.userAccount.accountName|evidence.accountName
hosts: [evidence.ipAddress, evidence.url, evidence.urls, evidence.domainName]
iocs:
  - evidence.fileDetails.sha256|evidence.sha256
  - evidence.fileDetails.sha1|evidence.sha1
  - evidence.imageFile.sha256
  - evidence.imageFile.sha1
  - evidence.senderIp
  - evidence.p1Sender.emailAddress
  - evidence.p2Sender.emailAddress
mitre_techniques: mitreTechniques
