format: zeek
product: Zeek notice
note: The site skips the other logs of Zeek, because they contain no alerts.
when: [ts, _path|note|id.orig_h]
only: [note, msg|sub]
title: msg|note
observed_at: ts
external_id: {from: [uid, ts, note], with: [msg, sub]}
details: [note, sub, p, peer_descr]
hosts:
  - src|id.orig_h
  - dst|id.resp_h
iocs: [file_desc]
