# The keys of the built-in mappings that have changed since version 0.3.0, with their values in that version. "when"
# selects the records whose alerts can differ. See former.go.
cef:
  when: ["dtz|*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name"]
  title:
    - "[deviceProduct=PAN-OS].cat|FTNTFGTattack|FortinetFortiGateattack|FTNTFGTvirus|FortinetFortiGatevirus|Protection Name|name"
    - signatureId
    - cat|msg
  observed_at: rt|end|start|FTNTFGTeventtime|FortinetFortiGateeventtime|syslog_time
leef:
  when: ["*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name"]
  title: [eventID, EventName|name|EventMessage|title|signature, cat, msg|description, policy|rule|action]
crowdstrike:
  when: [event.SourceEndpointIpAddress|event.EndpointIp]
  affected_assets:
    - event.ComputerName|event.Hostname|event.SourceEndpointHostName|event.EndpointName|event.HostNames|event.HostID|event.ResourceId
    - event.LocalIP|event.SourceEndpointIpAddress|event.EndpointIp
    - event.TargetEndpointHostName
  own_hosts: []
falconapi:
  when: [source_endpoint_address_ip4]
  affected_assets:
    - device.hostname|hostname|source_endpoint_host_name|host_names
    - device.local_ip|source_endpoint_address_ip4
    - target_endpoint_host_name
  own_hosts: [[source_ips, source_hosts]]
misp:
  misp_attributes: []
  iocs: ["Event.Attribute[to_ids=true][type!=filename].value", "Event.Object.Attribute[to_ids=true][type!=filename].value"]
zeek:
  when: [uid]
  external_id: [uid, ts, note]
