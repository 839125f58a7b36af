# The keys of the built-in mappings that have changed after a version, with their values in that version. "when" selects
# the records whose alerts can differ; without it, all can. See former.go.
0.6.0:
  cef:
    when: [deviceProduct=Wazuh|OSSEC*]
    affected_assets: []
    carries: rawEvent
  elastic:
    when: [winlog.event_data.Threat Name|winlog.event_data.threat_name]
    inner_title: []
  securityonion:
    when: [event_data.winlog.event_data.Threat Name|event_data.winlog.event_data.threat_name]
    inner_title: []
  splunk:
    when: [Threat_Name|result.Threat_Name]
    fields:
      query: {from: query|result.query, pattern: '^[\w-]+(?:\.[\w-]+)+\.?$'}
    inner_title: []
0.5.0:
  elastic:
    when: [url.domain|threat.enrichments.matched.atomic]
    hosts: [[source.ip, source.domain], [destination.ip, destination.domain, url.full], dns.question.name]
    iocs: []
  splunk:
    when: [query|result.query]
    hosts:
      - [dest_ip|result.dest_ip, dest|result.dest, dest_host|result.dest_host, url|result.url]
      - dest_name|result.dest_name
  thehive:
    when: [observables.dataType|artifacts.dataType=hostname]
    hosts: []
0.4.0:
  cef:
    when: ["[deviceProduct=PAN-OS]|FTNTFGTattack|FortinetFortiGateattack|FTNTFGTvirus|FortinetFortiGatevirus|*eventtime"]
    title:
      from:
        - "*MalwareName|*VirusName|*ThreatName|*malware_name|*virus_name|*threat_name"
        - "[deviceProduct=PAN-OS].cat|FTNTFGTattack|FortinetFortiGateattack|FTNTFGTvirus|FortinetFortiGatevirus|Protection Name|name"
        - signatureId
        - cat|msg
    observed_at: {from: rt|end|start|FTNTFGTeventtime|FortinetFortiGateeventtime|syslog_time, zone_from: dtz}
  ciscoftd:
    hosts:
      - SrcIP
      - ["[DNSSICategory!].DstIP", URL|URI]
      - "[DNSSICategory].DNSQuery"
  fortigate:
    title:
      from:
        - attack|attack_name|virus
        - "[cat=26|61].cat"
        - msg|constraint|eventtype|subtype
      values: {26: Request to a malicious site, 61: Request to a phishing site}
    details: {firewall: devname, type: subtype, action: action|status, service: service, port: dstport|dst_port, request: url, file: filename, reference: ref}
    hosts:
      - srcip|src
      - ["[qname!].dstip|dst", hostname, url]
      - botnetdomain|qname
      - botnetip
  panos:
    line:
      contains: [",THREAT,", ",TRAFFIC,", ",SYSTEM,", ",CONFIG,", ",CORRELATION,", ",USERID,", ",GLOBALPROTECT,", ",HIP", ",DECRYPTION,", ",AUTH", ",IPTAG,", ",GTP,", ",SCTP,", ",START,", ",END,", ",AUDIT,"]
      pattern: '^[^=|{,%]*,[0-9]'
      columns: {
        serial: 3, type: 4, subtype: 5, time_generated: 7, src: 8, dst: 9, rule: 12, srcuser: 13, dstuser: 14, app: 15,
        dport: 26, proto: 30, action: 31, misc: 32, threat: 33, category: 34, severity: 35, filedigest: 44, device_name: 60,
        url_categories: 76, time_108: 108, time_110: 110,
        correlated_user: 9, correlated_severity: 12, correlated_object: 20, evidence: 22,
      }
      extract:
        - '(?:,|Query \()[\w.-]+:(?P<domain>[\w.-]+\.[a-z]{2,})\)?\([0-9]+\),'
    title:
      from: "[type=CORRELATION].correlated_object|[subtype=url].subtype|threat"
      values: {url: Request to a malicious site}
    severity:
      from: "[type=CORRELATION].correlated_severity|[subtype=url][severity=informational].subtype|severity"
      values: {url: medium}
    observed_at: "[time_110=2*-*T*].time_110|[time_108=2*-*T*].time_108|time_generated|syslog_time"
    details: {firewall: device_name|syslog_host|serial, type: subtype, action: action, rule: "[type=THREAT].rule", application: "[type=THREAT].app", protocol: proto, port: dport, object: misc, category: category}
    hosts:
      - src
      - ["[type=THREAT][domain!].dst|[type=THREAT][subtype!=spyware].dst", "[misc=*.*/*].misc"]
      - "[subtype=spyware].domain"
    sensor: device_name|syslog_host
    accounts: ["[type=THREAT].srcuser|[type=CORRELATION].correlated_user", "[type=THREAT].dstuser"]
  sophos:
    hosts:
      - src_ip|sourceip
      - ["[log_component!=DNS].dst_ip|[log_component!=DNS].destinationip", domainname|domain, "[log_type!=ATP].url"]
      - "[log_type=ATP].url"
0.3.0:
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
