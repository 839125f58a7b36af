# Fields: the alert of CrowdSec's local API, which its notification plugins send.
format: crowdsec
product: CrowdSec alert
when: [scenario, source.scope, events_count]
title: scenario
observed_at: stop_at|start_at
external_id: uuid
description: message
details: {events: events_count, decision: decisions.type, duration: decisions.duration}
own_hosts: ["events.meta[key=machine].value"]
hosts: "source.ip|source[scope=ip].value"
