format: cef
product: CEF (Common Event Format)
note: |-
  The site reads the header into the fields deviceVendor, deviceProduct, deviceVersion, signatureId, name and severity.
  Some products name their own fields: cs1Label contains the name, and cs1 the value. A mapping can use this name. The
  site skips traffic logs. It does not use externalId as the ID of a record, because firewalls write the number of a
  session there.
when: [deviceVendor, deviceProduct, signatureId]
only: ["name!=traffic*|accept|allow", "cat!=traffic*"]
title: "[deviceProduct=PAN-OS].cat|name|signatureId"
source: {from: deviceProduct, note: "in lower case, or `cef`"}
severity: {from: severity, note: "0 to 3 low, 4 to 6 medium, 7 and 8 high, 9 and 10 critical, or a word"}
observed_at: rt|end|start|syslog_time
tlp: {from: tlp, note: an own field with this name}
description: msg|reason
details: {vendor: deviceVendor, product: deviceProduct, signature: signatureId, category: cat, action: act, protocol: proto, port: dpt}
hosts:
  - [src, shost]
  - [dst, dhost, request]
sensor: dvchost|dvc|syslog_host
iocs: [fileHash, oldFileHash]
