format: crowdstrike
when: [metadata.eventType, metadata.offset, event]
only: [event.DetectName|event.Name|event.IncidentType, event.Severity|event.SeverityName]
title: event.DetectName|event.Name|event.IncidentType
severity: {from: event.SeverityName, note: a word}
observed_at: metadata.eventCreationTime
external_id: event.DetectId|event.CompositeId
description: event.DetectDescription|event.Description
details: {tactic: event.Tactic, technique: event.Technique, file: event.FileName, command: event.CommandLine, link: event.FalconHostLink}
affected_assets:
  - event.ComputerName|event.Hostname|event.SourceEndpointHostName
  - event.LocalIP|event.SourceEndpointIpAddress
  - event.SourceAccountName
hosts: [event.NetworkAccesses.RemoteAddress, event.DnsRequests.DomainName]
iocs: [event.SHA256String, event.MD5String]
mitre_techniques: [event.MitreAttack.TechniqueID, event.Technique]
