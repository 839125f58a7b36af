format: auroramesh
product: Export of auroramesh (CSV, NDJSON)
when: [assets_total, tlp, title]
title: title
source: {from: origin.source|origin.site_id|source, note: "in lower case"}
severity: severity
observed_at: last_seen_at|last_seen_utc
external_id: id
closed: {from: status, values: [resolved, false_positive]}
tlp: tlp
description: description
affected_assets: affected_assets|assets
iocs: iocs.value|iocs
mitre_techniques: mitre_techniques|techniques
