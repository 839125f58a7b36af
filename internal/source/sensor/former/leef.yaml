format: leef
when: [eventID, vendor, product]
title: eventID|cat
source: {from: product, note: "in lower case, or `leef`"}
severity: {from: sev, note: "1 to 3 low, 4 to 6 medium, 7 and 8 high, 9 and 10 critical"}
observed_at: devTime|syslog_time
description: msg|reason
details: [vendor, product, cat, proto, dstPort, usrName]
hosts:
  - [src]
  - [dst, url]
sensor: identHostName|syslog_host
