format: asff
product: AWS Security Hub finding (ASFF)
when: [SchemaVersion, Title, Severity.Label|Severity.Normalized]
title: Title
source: {from: ProductName, note: "in lower case, or `asff`"}
severity: {from: Severity.Label|Severity.Normalized, levels: {critical: 90, high: 70, medium: 40, low: 1, info: 0}}
observed_at: LastObservedAt|UpdatedAt|FirstObservedAt|CreatedAt
incidents: true
external_id: Id
changed_at: UpdatedAt
closed: {from: [Workflow.Status, RecordState, Compliance.Status], values: [resolved, suppressed, archived, passed]}
description: Description
details: {file: Malware.Path, account: AwsAccountId, region: Region, generator: GeneratorId}
asset_type: Resources.Type
affected_assets: Resources.Id
hosts: [Network.SourceIpV4, Network.SourceIpV6, Network.DestinationIpV4, Network.DestinationIpV6, Network.SourceDomain, Network.DestinationDomain, Action.NetworkConnectionAction.RemoteIpDetails.IpAddressV4, Action.AwsApiCallAction.RemoteIpDetails.IpAddressV4, Action.PortProbeAction.PortProbeDetails.RemoteIpDetails.IpAddressV4, Action.DnsRequestAction.Domain, ProductFields.aws/guardduty/service/action/networkConnectionAction/remoteIpDetails/ipAddressV4, ProductFields.aws/guardduty/service/action/awsApiCallAction/remoteIpDetails/ipAddressV4, ProductFields.aws/guardduty/service/action/dnsRequestAction/domain]
accounts: Resources.Details.AwsIamAccessKey.PrincipalName|Resources.Details.AwsIamAccessKey.UserName
iocs: [ThreatIntelIndicators.Value, Vulnerabilities.Id]
