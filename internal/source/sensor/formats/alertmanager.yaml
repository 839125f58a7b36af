format: alertmanager
product: Alertmanager of Prometheus (webhook)
note: |-
  Each alert of a notification is a record. Set `send_resolved: true` in the receiver, so that the site closes resolved
  alerts, also if a restart of Prometheus has changed their `startsAt`. An alert that fires again is a new alert. Grafana
  sends the same format.
when: [labels.alertname, startsAt]
title: labels.alertname
severity: {from: labels.severity, values: {page: critical, none: info}, note: "a word; page: critical; none: info"}
observed_at: startsAt
incidents: true
external_id: [fingerprint, startsAt]
series: fingerprint
ended_at: endsAt
closed: {from: status, values: [resolved]}
description: [annotations.summary, annotations.description|annotations.message]
details: {job: labels.job, runbook: annotations.runbook_url, link: generatorURL}
affected_assets: labels.instance|labels.node|labels.hostname|labels.host
workloads:
  - [labels.namespace, labels.pod|labels.deployment|labels.statefulset|labels.daemonset]
sensor: labels.service|labels.job
