format: securityalert
when: [SystemAlertId, AlertName]
title: DisplayName|AlertName
severity: AlertSeverity
observed_at: EndTime|StartTime|TimeGenerated
external_id: SystemAlertId
closed: {from: Status, values: [resolved, dismissed]}
description: Description
details: {provider: ProviderName, product: ProductName, link: AlertLink}
affected_assets: CompromisedEntity
mitre_techniques: Techniques
