format: azuremonitor
when: [schemaId, data.essentials.alertRule]
title: data.essentials.alertRule
severity: {from: data.essentials.severity, values: {Sev0: critical, Sev1: high, Sev2: medium, Sev3: low, Sev4: info}}
observed_at: data.essentials.firedDateTime
external_id: data.essentials.alertId
closed: {from: data.essentials.monitorCondition, values: [resolved]}
description: data.essentials.description
details: {service: data.essentials.monitoringService, signal: data.essentials.signalType}
affected_assets: data.essentials.configurationItems
