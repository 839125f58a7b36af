format: cef
when: [deviceVendor, deviceProduct, signatureId]
only: ["name!=traffic*|accept|allow", "cat!=traffic*"]
title: "[deviceProduct=PAN-OS].cat|name|signatureId"
source: {from: deviceProduct, note: "in lower case, or `cef`"}
severity: {from: severity, note: "0 to 3 low, 4 to 6 medium, 7 and 8 high, 9 and 10 critical, or a word"}
observed_at: rt|end|start|syslog_time
description: msg|reason
details: {vendor: deviceVendor, product: deviceProduct, signature: signatureId, category: cat, action: act, protocol: proto, port: dpt}
hosts:
  - [src, shost]
  - [dst, dhost, request]
sensor: dvchost|dvc|syslog_host
iocs: [fileHash, oldFileHash]
