format: securityalert
product: Microsoft Sentinel, rows of the table SecurityAlert
when: [SystemAlertId, AlertName]
title: DisplayName|AlertDisplayName|AlertName
severity: AlertSeverity|Severity
observed_at: EndTime|StartTime|TimeGenerated|EndTimeUtc|StartTimeUtc
incidents: true
external_id: SystemAlertId
changed_at: TimeGenerated
closed: {from: Status, values: [resolved, dismissed]}
description: Description
details: {provider: ProviderName, product: ProductName, link: AlertLink}
affected_assets:
  - CompromisedEntity
  - "Entities[Type=host].HostName|Entities[Type=host].NetBiosName"
  - "Entities[Type=mailbox].MailboxPrimaryAddress"
  - "Entities[Type=azure-resource].ResourceId"
hosts: ["Entities[Type=ip].Address", "Entities[Type=url].Url", "Entities[Type=dns].DomainName"]
programs:
  - {in: "Entities[Type=file]", hashes: FileHashes.Value, path: [Directory, Name]}
accounts: "Entities[Type=account].Name"
iocs: "Entities[Type=filehash].Value"
mitre_techniques: Techniques
