# Alert rules for auroramesh. Each alert describes the problem and the first step. The severity
# page means now, ticket means today. Every rule has a test in rules_test.yaml, and e2e/monitoring
# causes the fault behind it.
# docs/reference/metrics.md describes the metrics.
groups:
  # A stopped site, NATS server or database fires one alert. The other rules use these series to leave out its symptoms.
  - name: causes
    rules:
      # Half of the scraped sites report the retirement, so that one hostile site cannot silence another.
      - record: auroramesh:site_retired
        expr: |
          max by (site) (label_replace(count by (id) (max by (site, id) (last_over_time(aurora_site_retired[5m])))
            >= scalar(count(count by (site) (aurora_site_status))) / 2, "site", "$1", "id", "(.+)"))
      # The site of each target without that label. It stays while the target is down.
      - record: auroramesh:target_site
        expr: |
          (group by (instance, site) (aurora_component_up) or on (instance) last_over_time(auroramesh:target_site[1h]))
            and on (instance) up{job="auroramesh", site=""}
      # No process of the site can be scraped.
      - record: auroramesh:site_stopped
        expr: |
          (max by (site) (up{job="auroramesh", site!=""}) == 0
            or count by (site) (last_over_time(aurora_component_up[1h])) unless max by (site) (up{job="auroramesh"}) == 1)
          unless on (site) aurora_component_up
      # The site cannot work at this moment. The label peer repeats the site, for the rules about the links to it.
      - record: auroramesh:site_failing
        expr: |
          label_replace(auroramesh:site_stopped or auroramesh:site_retired
            or min by (site) (aurora_component_up{component=~"nats|jetstream|database"}) == 0,
            "peer", "$1", "site", "(.+)")
      # The same, but only after the cause has fired its alert, so that short failures cannot hide other alerts.
      - record: auroramesh:site_down
        expr: |
          auroramesh:site_failing and on (site)
            (ALERTS{alertname=~"AuroraComponentDown|AuroraMetricsMissing", alertstate="firing"} or auroramesh:site_retired)
      # The findings of all sites that work.
      - record: auroramesh:reported
        expr: max by (site, subject, role, kind, status) (aurora_link_finding) unless on (site) auroramesh:site_failing
      - record: auroramesh:blamed
        expr: |
          label_replace(max by (subject, role, status) (auroramesh:reported{kind!="no_hub"}), "site", "$1", "subject", "(.+)")
      # A site that has failed itself does not blame its hub. If the line of the primary is lossy, all others seem so too.
      - record: auroramesh:finding
        expr: |
          max by (subject, kind, status) (auroramesh:reported
            unless (auroramesh:reported{kind="no_hub"} and on (site, status) auroramesh:blamed)
            unless (auroramesh:reported{role="primary"} and on (site, status) auroramesh:blamed{role!="primary"})
            unless (auroramesh:reported{kind="lossy", role!="primary"} and on (kind) auroramesh:reported{role="primary"}))
      # One series per failed site or relay, with the most specific kind that any site reports.
      - record: auroramesh:cause
        expr: |
          max by (site, peer, kind, status) (label_replace(label_replace(auroramesh:finding{kind="revoked"}
            or on (subject) auroramesh:finding{kind="certificate_expired"}
            or on (subject) auroramesh:finding{kind="duplicate"}
            or on (subject) auroramesh:finding{kind="stopped"}
            or on (subject) auroramesh:finding{kind="rejected"}
            or on (subject) auroramesh:finding{kind="cut_off"}
            or on (subject) auroramesh:finding{kind="no_hub"}
            or on (subject) auroramesh:finding{kind="lossy"}
            or on (subject) auroramesh:finding{kind="silent"}
            or on (subject) auroramesh:finding{kind="heartbeat_late"}
            or on (subject) auroramesh:finding{kind="delivery_stalled"}
            or on (subject) auroramesh:finding,
            "site", "$1", "subject", "(.+)"), "peer", "$1", "subject", "(.+)"))
      # The link is down, and the alert for its cause has fired.
      - record: auroramesh:link_down
        expr: |
          max by (site, peer) (aurora_link_status{status="down"}) == 1
            and on () (auroramesh:site_down unless on (site) auroramesh:site_retired
              or ALERTS{alertname="AuroraLinkDown", alertstate="firing"})
      # The site stores no alerts of its peers, and the alert for the cause has fired.
      - record: auroramesh:sink_down
        expr: |
          label_replace(max by (site) (ALERTS{alertname="AuroraComponentDown", component="alertsink", alertstate="firing"}
            or ALERTS{alertname="AuroraFunctionGone", function="alertsink", alertstate="firing"}), "peer", "$1", "site", "(.+)")
      # A site cannot renew its certificate while it is cut off.
      - record: auroramesh:needs_link
        expr: max by (site) (last_over_time(auroramesh:link_down[10m]))
        labels: {function: renewal}

  - name: links
    rules:
      - alert: AuroraLinkDown
        expr: |
          max without (status) (auroramesh:cause{status="down"})
            unless on (site) auroramesh:site_failing unless on (peer) auroramesh:site_failing
        for: 1m
        labels: {severity: page}
        annotations:
          summary: >-
            {{ if eq $labels.kind "certificate_expired" }}The certificate of {{ $labels.site }} has expired
            {{- else if eq $labels.kind "no_hub" }}Sites have no connection to their hub {{ $labels.site }}
            {{- else if eq $labels.kind "duplicate" }}{{ $labels.site }} runs on two machines
            {{- else if eq $labels.kind "heartbeat_late" }}Heartbeats are missing because of {{ $labels.site }}
            {{- else }}{{ $labels.site }} is {{ reReplaceAll "_" " " $labels.kind }}{{ end }}.
          action: >-
            {{ if match "expired|revoked" $labels.kind }}To connect it again, run auroramesh invite {{ $labels.site }} --again at the primary, and auroramesh join there.
            {{- else if eq $labels.kind "duplicate" }}Stop one of them.
            {{- else }}Check that {{ $labels.site }} runs and that its line works, and run auroramesh doctor there.{{ end }}
            The alerts wait at their site and are delivered when the link works again. If the site is gone for good, run auroramesh authority retire {{ $labels.peer }} at the primary.
      - alert: AuroraLinkDegraded
        expr: |
          max without (status) (auroramesh:cause{status="degraded", kind!="lossy"})
            unless on (site, peer) auroramesh:cause{status="down"}
            unless on (peer, kind) label_replace(last_over_time(auroramesh:sink_down[2m]), "kind", "delivery_stalled", "", "")
            unless on (site) last_over_time(auroramesh:site_down[2m])
            unless on (peer) last_over_time(auroramesh:site_down[2m])
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            The links of {{ $labels.site }} have been degraded for ten minutes: {{ reReplaceAll "_" " " $labels.kind }}.
          action: >-
            {{ if eq $labels.kind "clock_skew" }}Set the clocks by NTP.
            {{- else }}Run auroramesh doctor at {{ $labels.site }}, and auroramesh topology at another site.{{ end }}
      - record: auroramesh:link_flaps
        expr: |
          sum by (site, link) (increase(aurora_link_transitions_total[30m])) > 8
            and sum by (site, link) (increase(aurora_link_transitions_total[10m])) > 0
      # If the link of a site to the primary flaps, the other links to this site only follow.
      - alert: AuroraLinkFlaps
        expr: |
          (auroramesh:link_flaps and on (site, link) aurora_link_to_primary or on () auroramesh:link_flaps)
            unless on () (last_over_time(auroramesh:cause{kind="lossy"}[30m]) and on (site) auroramesh:link_flaps)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "At {{ $labels.site }}, the status of {{ $labels.link }} changed more than eight times within half an hour."
          action: "Check the network between the sites for packet loss, a firewall that drops idle connections, or a tunnel that reconnects."
      - alert: AuroraEchoesLost
        expr: |
          (max without (status) (last_over_time(auroramesh:cause{kind="lossy"}[2m]))
            or max by (site, peer) (aurora_link_echo_loss_ratio) > 0.1 unless on () last_over_time(aurora_link_follows[10m]))
            unless on (site) last_over_time(auroramesh:site_down[2m])
            unless on (peer) last_over_time(auroramesh:site_down[2m])
            unless on (site, peer) auroramesh:link_down
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ if $labels.kind }}{{ $labels.site }} loses packets: more than 10 % of the echoes over its line
            {{- else }}More than 10 % of the echoes from {{ $labels.site }} to {{ $labels.peer }}{{ end }} are lost.
          action: "Check the network between the sites: packet loss also delays the alerts."
      - alert: AuroraSiteViolation
        expr: time() - max by (site, id, kind) (aurora_site_violation_timestamp_seconds) < 3600
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.id }} did something that only another site may do ({{ $labels.kind }}), as {{ $labels.site }} noticed."
          action: "Run auroramesh doctor at {{ $labels.site }} for the details. If it was no mistake, revoke the certificate: auroramesh authority revoke {{ $labels.id }}."

  - name: deliveries
    rules:
      - alert: AuroraDeliveriesOld
        expr: |
          max by (site, peer) (aurora_federation_delivery_oldest_pending_seconds) > 600
            unless on (peer) last_over_time(auroramesh:sink_down[2m])
            unless on (site) last_over_time(auroramesh:site_down[2m])
            unless on (peer) last_over_time(auroramesh:site_down[2m])
            unless on (site, peer) auroramesh:link_down
        for: 5m
        labels: {severity: page}
        annotations:
          summary: An alert of {{ $labels.site }} has waited for {{ $labels.peer }} for more than ten minutes.
          action: "Run auroramesh deliveries for the pending alerts. If the link works, check the log of alertsink at the peer."
      - alert: AuroraDeliveryStalls
        expr: |
          sum by (site, peer) (increase(aurora_delivery_stalls_total[1h])) > 2
            and sum by (site, peer) (increase(aurora_delivery_stalls_total[15m])) > 0
            unless on (site) last_over_time(auroramesh:site_down[15m])
            unless on (peer) last_over_time(auroramesh:site_down[15m])
            unless on (peer) last_over_time(auroramesh:sink_down[15m])
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "Deliveries from {{ $labels.site }} to {{ $labels.peer }} stalled more than twice within an hour, although the link works."
          action: "Check the log of alertsink at the peer: it receives alerts but does not store them."
      - alert: AuroraAlertsLost
        expr: max by (site, peer, direction) (aurora_federation_reconciliation_lost) > 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "Reconciliation between {{ $labels.site }} and {{ $labels.peer }} ({{ $labels.direction }}) has found missing alerts for 15 minutes."
          action: "Missing alerts are sent again automatically, but the receiver does not store them. Check its dead letters."
      - alert: AuroraRestoreIncomplete
        expr: max by (site, peer) (aurora_federation_reconciliation_extra{direction="outbound"}) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "For half an hour, {{ $labels.peer }} has had alerts of {{ $labels.site }} that {{ $labels.site }} has lost."
          action: "{{ $labels.site }} was restored from a backup, and the peer returns these alerts. Check the log of reconcile at {{ $labels.site }}."
      - alert: AuroraSiteHoldsAlerts
        expr: max by (site) (aurora_sharing_hold) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.site }} sends no alerts, because it may not know its sharing rules."
          action: "Run auroramesh doctor at {{ $labels.site }} for the reason. After a restore, check its gates and keys with auroramesh sharing resume."
      - alert: AuroraPolicyPending
        expr: max by (site) (aurora_policy_pending) == 1
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} has not applied the newest policy for half an hour."
          action: "Run auroramesh doctor at {{ $labels.site }} for the reason. If a file was changed on its way, publish the policy again."
      - alert: AuroraReconciliationOld
        expr: |
          min by (site, peer, direction) (aurora_federation_reconciliation_age_seconds) > 1800
            unless on (site) last_over_time(auroramesh:site_down[2m])
            unless on (peer) last_over_time(auroramesh:site_down[2m])
            unless on (site, peer) auroramesh:link_down
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The last reconciliation between {{ $labels.site }} and {{ $labels.peer }} ({{ $labels.direction }}) is more than half an hour old."
          action: "Check that the function reconcile runs at both sites."
      - alert: AuroraBacklogFull
        expr: max by (site) (aurora_backlog_messages / aurora_backlog_max_messages) > 0.8 or max by (site) (aurora_backlog_bytes / aurora_backlog_max_bytes) > 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The backlog of {{ $labels.site }} has reached more than 80 % of its limit."
          action: "Restore the link to the peer, or increase FEDERATION_BACKLOG_MAX_MESSAGES and FEDERATION_BACKLOG_MAX_MEGABYTES."
      - alert: AuroraBacklogDropped
        expr: sum by (site) (increase(aurora_backlog_dropped_total[15m])) > 0
        labels: {severity: page}
        annotations:
          summary: "The backlog of {{ $labels.site }} reached its limit of size or age, and alerts were dropped before every peer had acknowledged them."
          action: "The alerts remain in the queue of their site. Reconciliation sends them again when the link works and the backlog has room, except for old closed ones."
      - alert: AuroraConsumerLags
        expr: |
          max by (site, stream, consumer) (aurora_jetstream_consumer_pending) > 10000
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "More than 10,000 messages wait for {{ $labels.site }} in the consumer {{ $labels.consumer }} of the stream {{ $labels.stream }}."
          action: "Start more replicas of the function that reads from it, for example: auroramesh run alertsink."
      - alert: AuroraOutboxOld
        expr: |
          max by (site) (aurora_outbox_oldest_seconds) > 60
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 2m
        labels: {severity: page}
        annotations:
          summary: A message of {{ $labels.site }} has waited in the outbox for more than a minute.
          action: "Either alertrelay does not run, or NATS rejects messages. The path /health of the site shows which."

  - name: functions
    rules:
      - alert: AuroraComponentDown
        expr: |
          min by (site, component) (aurora_component_up{component="nats"}) == 0
          or min by (site, component) (aurora_component_up{component=~"jetstream|database"}) == 0
            unless on (site) aurora_component_up{component="nats"} == 0
          or min by (site, component) (aurora_component_up) == 0
            unless on (site) auroramesh:site_failing
            unless on (site, component) label_replace(sum by (site, function) (up{job="auroramesh"}) == 0, "component", "$1", "function", "(.+)")
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.component }} is down at {{ $labels.site }}."
          action: "Run auroramesh doctor, or request /health of the site: both name the cause and the next step."
      - alert: AuroraFunctionGone
        expr: |
          sum by (site, function) (up{job="auroramesh", function!=""}) == 0
            unless on (site) auroramesh:site_failing
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No process of the function {{ $labels.function }} at {{ $labels.site }} can be scraped.
          action: "Start it with auroramesh run {{ $labels.function }}, and check its log for the reason."
      - alert: AuroraMetricsMissing
        expr: |
          (auroramesh:site_stopped
          or count by (site) (last_over_time(aurora_component_up[1h])) unless count by (site) (aurora_component_up)
            unless sum by (site) (up{job="auroramesh", function="gateway"}) == 0
          or max by (site) (label_replace(up{job="auroramesh", site=""} == 0
            unless on (instance) (auroramesh:target_site and on (site) auroramesh:site_retired)
            unless on (instance) last_over_time(aurora_component_up[1h]), "site", "$1", "instance", "(.+)")))
          unless on (site) auroramesh:site_retired
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.site }} is stopped or cannot be scraped, so other alerts of the site may be missing."
          action: "Request /health of the site. If it does not answer, start the site. If it works, check the targets in Prometheus."
      - alert: AuroraScheduleStopped
        expr: |
          time() - max by (site, function, trigger) (aurora_schedule_last_success_timestamp_seconds)
            - 3 * max by (site, function, trigger) (aurora_schedule_interval_seconds) > 60
            unless on (site, function) auroramesh:needs_link
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The schedule {{ $labels.trigger }} of {{ $labels.function }} at {{ $labels.site }} has missed at least three runs."
          action: "Check the log of the function: either its runs fail, or the NATS server sends no ticks."
      - alert: AuroraFunctionFails
        expr: |
          sum by (site, function, trigger) (rate(aurora_function_invocations_total{outcome!~"ok|invalid|not_found|conflict"}[10m]))
            / sum by (site, function, trigger) (rate(aurora_function_invocations_total[10m])) > 0.05
            unless on (site, function) auroramesh:needs_link
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "More than 5 % of the calls of {{ $labels.function }} ({{ $labels.trigger }}) at {{ $labels.site }} fail."
          action: "The log of the function contains the error and the request ID of each failed call."
      - alert: AuroraFunctionPanics
        expr: sum by (site, function) (increase(aurora_function_invocations_total{outcome="panic"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: A handler of {{ $labels.function }} at {{ $labels.site }} panicked.
          action: "The log contains the stack trace. Please report it. A message from a stream becomes a dead letter if each attempt fails."
      - alert: AuroraDeadLetters
        expr: sum by (site, function) (increase(aurora_function_dead_letters_total[1h])) > 0 unless on (site) aurora_dead_letters == 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.function }} at {{ $labels.site }} could not process messages, which became dead letters."
          action: "Run auroramesh deadletters for the reasons, then retry or delete the dead letters."
      - alert: AuroraOwnFunctionFails
        expr: |
          (max by (site, name) (aurora_own_function_ok) == 0
            or max by (site, name) (increase(aurora_own_function_dead_letters_total[1h])) > 0 unless on (site) aurora_dead_letters == 0
            or max by (site, name) (increase(aurora_own_function_expired_total[1h])) > 0)
            and on (site, name) aurora_own_function_ok
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The own function {{ $labels.name }} at {{ $labels.site }} has no replica, fails, is behind or has missed events."
          action: "Run auroramesh functions for the cause. Then retry its dead letters, or replay the alerts that it has missed."
      - alert: AuroraNotificationsFail
        expr: |
          (max by (site, target) (aurora_notifications_failing_seconds) > 0
            or max by (site, target) (increase(aurora_notifications_dropped_total[1h])) > 0)
            and on (site, target) aurora_notifications_failing_seconds
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The target {{ $labels.target }} of {{ $labels.site }} does not get all of its notifications."
          action: "Run auroramesh notify status for the error, and auroramesh notify test after you have fixed it."
      - alert: AuroraSourceFails
        expr: |
          max by (site, name, state) (aurora_source_state{state!="ok"})
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The source {{ $labels.name }} at {{ $labels.site }} is {{ $labels.state }}."
          action: "Run auroramesh sources for the cause and the next step."
      # The other kinds of problems have rules of their own.
      - alert: AuroraSiteProblem
        expr: |
          max by (site, kind) (aurora_problems{kind=~"audit|disk|failing|machine|mappings|publisher|second_hub|setup|storm|target_behind"}
            or aurora_problems{kind="targets_file"} unless on (site) aurora_component_up{component="file NOTIFY_FILE"} == 0) > 0
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.site }} has a problem of the kind {{ $labels.kind }}."
          action: "Run auroramesh doctor at {{ $labels.site }}, which begins with the cause and the next step."
      # This site has no link to the rebuilt one, so AuroraLinkDown cannot report that its alerts are missing.
      - alert: AuroraSiteProblem
        expr: |
          max by (site, kind) (aurora_problems{kind="rebuilt_peer"}) > 0
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.site }} rejects the alerts of a rebuilt site."
          action: "Run auroramesh doctor at {{ $labels.site }}, which names the key to confirm."
      - alert: AuroraSiteProblem
        expr: |
          max by (site, kind) (aurora_problems{kind="older_peer"}) > 0
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: page, kind: older_peer}
        annotations:
          summary: "{{ $labels.site }} sends no alerts to a peer that runs version 0.5.0 or older."
          action: "Upgrade that peer. auroramesh doctor at {{ $labels.site }} names it."
      - alert: AuroraSiteProblem
        expr: |
          max by (site, kind) (aurora_problems{kind="settings"}) > 0
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 1m
        labels: {severity: page, kind: settings}
        annotations:
          summary: "The machines of {{ $labels.site }} have different settings."
          action: "Run auroramesh doctor at {{ $labels.site }}, which names the machine and the setting."
      - alert: AuroraAPIFails
        expr: |
          sum by (site) (rate(aurora_http_requests_total{code=~"5.."}[5m])) / sum by (site) (rate(aurora_http_requests_total[5m])) > 0.05
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "More than 5 % of the requests to the API of {{ $labels.site }} fail."
          action: "Request /health of the site, which shows the failed component."
      - alert: AuroraDatabasePoolFull
        expr: |
          max by (site, instance) (aurora_database_connections{state="in_use"} / on (site, instance) aurora_database_max_connections) > 0.9
            unless on (site) last_over_time(auroramesh:site_down[2m])
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: A process of {{ $labels.site }} ({{ $labels.instance }}) uses nearly all of its connections to the database.
          action: "Look for slow statements, or increase DATABASE_MAX_OPEN_CONNS up to the limit of the database server."
      - alert: AuroraCertificateExpires
        expr: |
          min by (site, file) (aurora_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
            unless on (site) auroramesh:cause{kind="certificate_expired"}
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The certificate {{ $labels.file }} of {{ $labels.site }} expires within two weeks."
          action: "The renewal fails: check the log of the function renewal. auroramesh authority list at the primary names the command for a new certificate."
