format: falconapi
when: [composite_id, severity_name]
title: display_name|name
severity: severity_name
observed_at: timestamp|updated_timestamp|created_timestamp
external_id: composite_id
closed: {from: status, values: [closed]}
description: description
details: {tactic: tactic, technique: technique, command: cmdline, link: falcon_host_link}
affected_assets: [device.hostname|hostname|source_endpoint_host_name, device.local_ip|source_endpoint_address_ip4, user_name|source_account_name]
iocs: [sha256, md5, ioc_value]
mitre_techniques: technique_id
