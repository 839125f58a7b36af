format: crowdstrike
product: CrowdStrike Falcon detection (SIEM connector and event stream)
note: The site skips audit events, reports, sessions of responders and matches of the firewall.
when: [metadata.eventType, metadata.offset, event]
only: ["metadata.eventType!=*Audit*|ScheduledReport*|RemoteResponseSession*|FirewallMatchEvent"]
title:
  from: [event.DetectName|event.Name|event.IncidentType|event.PolicyStatement|event.RuleName, metadata.eventType]
  note: the first that is more than a number
severity:
  from: event.SeverityName
  note: a word; a number from 1 to 5 in older events, and otherwise up to 100; a score up to 10
  otherwise:
    from: "[metadata.eventType=DetectionSummaryEvent|Id*].event[Severity=1|2|3|4|5].Severity"
    values: {1: info, 2: low, 3: medium, 4: high, 5: critical}
    otherwise:
      from: event.Severity|event.Score
      levels: {critical: 80, high: 60, medium: 40, low: 20, info: 0}
      otherwise: event.FineScore
observed_at: metadata.eventCreationTime
incidents: true
external_id:
  from: event.DetectId|event.CompositeId|event.IdentityProtectionIncidentId|event.IncidentID
  with: "[event.DetectId][event.CompositeId!].metadata.offset"
  note: an incident; with the offset, because several detections can have the same DetectId
changed_at: metadata.eventCreationTime
closed: {from: event.State, values: [closed, resolved, dismiss, dismissed, false_positive]}
description: event.DetectDescription|event.Description|event.IncidentDescription
details: {tactic: event.Tactic, technique: event.Technique, file: event.FileName, command: event.CommandLine, link: event.FalconHostLink}
affected_assets:
  - event.ComputerName|event.Hostname|event[SourceEndpointIpAddress!].SourceEndpointHostName|event[EndpointIp!].EndpointName|event.HostNames|event.HostID|event.ResourceId
  - event.LocalIP
  - event.TargetEndpointHostName
own_hosts:
  - [event.SourceEndpointIpAddress, "event[SourceEndpointIpAddress].SourceEndpointHostName"]
  - [event.EndpointIp, "event[EndpointIp].EndpointName"]
hosts:
  - event.NetworkAccesses.RemoteAddress|event.MobileNetworkConnections.RemoteAddress
  - event.DnsRequests.DomainName|event.MobileDnsRequests.DomainName
programs:
  - {in: event, hashes: [SHA256String, MD5String], path: [FilePath, FileName]}
accounts: [event.UserName|event.SourceAccountName, event.TargetAccountName]
iocs: ["event[IOCType=hash_*|domain|ipv4|ipv6].IOCValue", event.SHA256Hashes, event.MD5Hashes]
mitre_techniques: [event.MitreAttack.TechniqueID, event.Technique, event.TechniqueId|event.TechniqueIds]
