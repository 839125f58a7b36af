# Tests of rules.yaml: promtool test rules rules_test.yaml
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: AuroraLinkDown fires
    interval: 1m
    input_series:
      - {series: 'aurora_link_finding{site="site-a",subject="site-b",role="secondary",kind="stopped",status="down",instance="1"}', values: '_x3 1x30'}
      - {series: 'aurora_link_finding{site="site-a",subject="site-b",role="secondary",kind="stopped",status="down",instance="2"}', values: '_x3 1x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraLinkDown
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-b', peer: 'site-b', kind: 'stopped'}
            exp_annotations:
              summary: 'site-b is stopped.'
              action: 'Check that site-b runs and that its line works, and run auroramesh doctor there. The alerts wait at their site and are delivered when the link works again. If the site is gone for good, run auroramesh authority retire site-b at the primary.'
  - name: AuroraLinkDegraded fires
    interval: 1m
    input_series:
      - {series: 'aurora_link_finding{site="site-a",subject="site-b",role="secondary",kind="heartbeat_late",status="degraded"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraLinkDegraded
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-b', peer: 'site-b', kind: 'heartbeat_late'}
            exp_annotations:
              summary: 'The links of site-b have been degraded for ten minutes: heartbeat late.'
              action: 'Run auroramesh doctor at site-b, and auroramesh topology at another site.'
  - name: AuroraLinkFlaps fires
    interval: 1m
    input_series:
      - {series: 'aurora_link_transitions_total{site="site-a",link="link-site-a-site-b",to="down",cause="echo_lost"}', values: '0+1x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraLinkFlaps
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', link: 'link-site-a-site-b'}
            exp_annotations:
              summary: 'At site-a, the status of link-site-a-site-b changed more than eight times within half an hour.'
              action: 'Check the network between the sites for packet loss, a firewall that drops idle connections, or a tunnel that reconnects.'
  - name: AuroraEchoesLost fires
    interval: 1m
    input_series:
      - {series: 'aurora_link_echo_loss_ratio{site="site-a",peer="site-b"}', values: '0.2x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraEchoesLost
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', peer: 'site-b'}
            exp_annotations:
              summary: 'More than 10 % of the echoes from site-a to site-b are lost.'
              action: 'Check the network between the sites: packet loss also delays the alerts.'
  - name: AuroraSiteViolation fires
    interval: 1m
    input_series:
      - {series: 'aurora_site_violation_timestamp_seconds{site="site-a",id="site-m",kind="server_name"}', values: '_x5 300x90'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraSiteViolation
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', id: 'site-m', kind: 'server_name'}
            exp_annotations:
              summary: 'site-m did something that only another site may do (server_name), as site-a noticed.'
              action: 'Run auroramesh doctor at site-a for the details. If it was no mistake, revoke the certificate: auroramesh authority revoke site-m.'
      - eval_time: 70m
        alertname: AuroraSiteViolation
        exp_alerts: []
  - name: AuroraDeliveriesOld fires
    interval: 1m
    input_series:
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-a",peer="site-b"}', values: '0+60x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraDeliveriesOld
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a', peer: 'site-b'}
            exp_annotations:
              summary: 'An alert of site-a has waited for site-b for more than ten minutes.'
              action: 'Run auroramesh deliveries for the pending alerts. If the link works, check the log of alertsink at the peer.'
  - name: AuroraDeliveryStalls fires
    interval: 1m
    input_series:
      - {series: 'aurora_delivery_stalls_total{site="site-a",peer="site-b"}', values: '0+1x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraDeliveryStalls
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', peer: 'site-b'}
            exp_annotations:
              summary: 'Deliveries from site-a to site-b stalled more than twice within an hour, although the link works.'
              action: 'Check the log of alertsink at the peer: it receives alerts but does not store them.'
  - name: a stopped alertsink causes no ticket at its peers, also after its repair
    interval: 1m
    input_series:
      - {series: 'aurora_delivery_stalls_total{site="site-a",peer="site-b"}', values: '0 0 3+1x18 21x40'}
      - {series: 'aurora_component_up{site="site-b",component="alertsink"}', values: '1 0x19 1x40'}
    promql_expr_test:
      - expr: count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraComponentDown"}', value: 1}]
  - name: AuroraSiteProblem fires
    interval: 1m
    input_series:
      - {series: 'aurora_problems{site="site-a",kind="second_hub"}', values: '1x20'}
      - {series: 'aurora_problems{site="site-a",kind="disk"}', values: '0x20'}
      - {series: 'aurora_problems{site="site-a",kind="rebuilt_peer"}', values: '1x20'}
      - {series: 'aurora_problems{site="site-a",kind="older_peer"}', values: '1x20'}
      - {series: 'aurora_problems{site="site-a",kind="source"}', values: '1x20'}
      - {series: 'aurora_problems{site="site-a",kind="targets_file"}', values: '1x20'}
      - {series: 'aurora_component_up{site="site-a",component="file NOTIFY_FILE"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraSiteProblem
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', kind: 'second_hub'}
            exp_annotations:
              summary: 'site-a has a problem of the kind second_hub.'
              action: 'Run auroramesh doctor at site-a, which begins with the cause and the next step.'
          - exp_labels: {severity: 'page', site: 'site-a', kind: 'rebuilt_peer'}
            exp_annotations:
              summary: 'site-a rejects the alerts of a rebuilt site.'
              action: 'Run auroramesh doctor at site-a, which names the key to confirm.'
          - exp_labels: {severity: 'page', site: 'site-a', kind: 'older_peer'}
            exp_annotations:
              summary: 'site-a sends no alerts to a peer that runs version 0.5.0 or older.'
              action: 'Upgrade that peer. auroramesh doctor at site-a names it.'
  - name: AuroraAlertsLost fires
    interval: 1m
    input_series:
      - {series: 'aurora_federation_reconciliation_lost{site="site-a",peer="site-b",direction="inbound"}', values: '3x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraAlertsLost
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a', peer: 'site-b', direction: 'inbound'}
            exp_annotations:
              summary: 'Reconciliation between site-a and site-b (inbound) has found missing alerts for 15 minutes.'
              action: 'Missing alerts are sent again automatically, but the receiver does not store them. Check its dead letters.'
  - name: AuroraRestoreIncomplete fires
    interval: 1m
    input_series:
      - {series: 'aurora_federation_reconciliation_extra{site="site-a",peer="site-b",direction="outbound"}', values: '4x60'}
      - {series: 'aurora_federation_reconciliation_extra{site="site-b",peer="site-a",direction="inbound"}', values: '4x60'}
    alert_rule_test:
      - eval_time: 45m
        alertname: AuroraRestoreIncomplete
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', peer: 'site-b'}
            exp_annotations:
              summary: 'For half an hour, site-b has had alerts of site-a that site-a has lost.'
              action: 'site-a was restored from a backup, and the peer returns these alerts. Check the log of reconcile at site-a.'
  - name: AuroraReconciliationOld fires
    interval: 1m
    input_series:
      - {series: 'aurora_federation_reconciliation_age_seconds{site="site-a",peer="site-b",direction="inbound"}', values: '0+60x60'}
    alert_rule_test:
      - eval_time: 45m
        alertname: AuroraReconciliationOld
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', peer: 'site-b', direction: 'inbound'}
            exp_annotations:
              summary: 'The last reconciliation between site-a and site-b (inbound) is more than half an hour old.'
              action: 'Check that the function reconcile runs at both sites.'
  - name: AuroraBacklogFull fires
    interval: 1m
    input_series:
      - {series: 'aurora_backlog_messages{site="site-a"}', values: '900x60'}
      - {series: 'aurora_backlog_max_messages{site="site-a"}', values: '1000x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraBacklogFull
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a'}
            exp_annotations:
              summary: 'The backlog of site-a has reached more than 80 % of its limit.'
              action: 'Restore the link to the peer, or increase FEDERATION_BACKLOG_MAX_MESSAGES and FEDERATION_BACKLOG_MAX_MEGABYTES.'
  - name: AuroraBacklogDropped fires
    interval: 1m
    input_series:
      - {series: 'aurora_backlog_dropped_total{site="site-a",severity="low"}', values: '0x10 5x50'}
    alert_rule_test:
      - eval_time: 15m
        alertname: AuroraBacklogDropped
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a'}
            exp_annotations:
              summary: 'The backlog of site-a reached its limit of size or age, and alerts were dropped before every peer had acknowledged them.'
              action: 'The alerts remain in the queue of their site. Reconciliation sends them again when the link works and the backlog has room, except for old closed ones.'
  - name: AuroraConsumerLags fires
    interval: 1m
    input_series:
      - {series: 'aurora_jetstream_consumer_pending{site="site-a",function="alertsink",trigger="consume",stream="ALERTS_site-b",consumer="site-a"}', values: '20000x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraConsumerLags
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', stream: 'ALERTS_site-b', consumer: 'site-a'}
            exp_annotations:
              summary: 'More than 10,000 messages wait for site-a in the consumer site-a of the stream ALERTS_site-b.'
              action: 'Start more replicas of the function that reads from it, for example: auroramesh run alertsink.'
  - name: AuroraOutboxOld fires
    interval: 1m
    input_series:
      - {series: 'aurora_outbox_oldest_seconds{site="site-a"}', values: '0+60x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraOutboxOld
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a'}
            exp_annotations:
              summary: 'A message of site-a has waited in the outbox for more than a minute.'
              action: 'Either alertrelay does not run, or NATS rejects messages. The path /health of the site shows which.'
  - name: AuroraFunctionGone fires
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="alertsink",instance="1"}', values: '1x5 0x30'}
      - {series: 'up{job="auroramesh",site="site-a",function="alertsink",instance="2"}', values: '0x40'}
      - {series: 'up{job="auroramesh",site="site-b",function="alertsink",instance="4"}', values: '1x40'}
      - {series: 'up{job="auroramesh",site="site-a",function="gateway",instance="3"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraFunctionGone
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a', function: 'alertsink'}
            exp_annotations:
              summary: 'No process of the function alertsink at site-a can be scraped.'
              action: 'Start it with auroramesh run alertsink, and check its log for the reason.'
  - name: AuroraMetricsMissing fires
    interval: 1m
    input_series:
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x5 _x60'}
      - {series: 'aurora_component_up{site="site-b",component="nats"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraMetricsMissing
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a'}
            exp_annotations:
              summary: 'site-a is stopped or cannot be scraped, so other alerts of the site may be missing.'
              action: 'Request /health of the site. If it does not answer, start the site. If it works, check the targets in Prometheus.'
  - name: AuroraScheduleStopped fires
    interval: 1m
    input_series:
      - {series: 'aurora_schedule_last_success_timestamp_seconds{site="site-a",function="heartbeat",trigger="beat",instance="1"}', values: '0x60'}
      - {series: 'aurora_schedule_last_success_timestamp_seconds{site="site-a",function="heartbeat",trigger="beat",instance="2"}', values: '60x60'}
      - {series: 'aurora_schedule_interval_seconds{site="site-a",function="heartbeat",trigger="beat",instance="1"}', values: '15x60'}
    alert_rule_test:
      - eval_time: 2m
        alertname: AuroraScheduleStopped
        exp_alerts: []
      - eval_time: 10m
        alertname: AuroraScheduleStopped
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', function: 'heartbeat', trigger: 'beat'}
            exp_annotations:
              summary: 'The schedule beat of heartbeat at site-a has missed at least three runs.'
              action: 'Check the log of the function: either its runs fail, or the NATS server sends no ticks.'
  - name: AuroraFunctionFails fires
    interval: 1m
    input_series:
      - {series: 'aurora_function_invocations_total{site="site-a",function="alertsink",trigger="consume",outcome="internal"}', values: '0+10x60'}
      - {series: 'aurora_function_invocations_total{site="site-a",function="alertsink",trigger="consume",outcome="ok"}', values: '0+90x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: AuroraFunctionFails
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', function: 'alertsink', trigger: 'consume'}
            exp_annotations:
              summary: 'More than 5 % of the calls of alertsink (consume) at site-a fail.'
              action: 'The log of the function contains the error and the request ID of each failed call.'
  - name: AuroraFunctionPanics fires
    interval: 1m
    input_series:
      - {series: 'aurora_function_invocations_total{site="site-a",function="alertsink",trigger="consume",outcome="panic"}', values: '0x5 1x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraFunctionPanics
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', function: 'alertsink'}
            exp_annotations:
              summary: 'A handler of alertsink at site-a panicked.'
              action: 'The log contains the stack trace. Please report it. A message from a stream becomes a dead letter if each attempt fails.'
  - name: AuroraDeadLetters fires
    interval: 1m
    input_series:
      - {series: 'aurora_function_dead_letters_total{site="site-a",function="alertsink",trigger="consume"}', values: '0x5 1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraDeadLetters
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', function: 'alertsink'}
            exp_annotations:
              summary: 'alertsink at site-a could not process messages, which became dead letters.'
              action: 'Run auroramesh deadletters for the reasons, then retry or delete the dead letters.'
  - name: AuroraOwnFunctionFails fires
    interval: 1m
    input_series:
      - {series: 'aurora_own_function_ok{site="site-a",name="dead"}', values: '1x5 0x60'}
      - {series: 'aurora_own_function_ok{site="site-a",name="restarted"}', values: '1x17 0 0 0 1x40'}
      - {series: 'aurora_own_function_ok{site="site-a",name="back"}', values: '1x60'}
      - {series: 'aurora_own_function_ok{site="site-a",name="removed"}', values: '0x18 stale'}
      - {series: 'aurora_own_function_expired_total{site="site-a",name="removed"}', values: '0x5 3x13 stale'}
      - {series: 'aurora_own_function_expired_total{site="site-a",name="back"}', values: '0x5 3x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraOwnFunctionFails
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', name: 'dead'}
            exp_annotations:
              summary: 'The own function dead at site-a has no replica, fails, is behind or has missed events.'
              action: 'Run auroramesh functions for the cause. Then retry its dead letters, or replay the alerts that it has missed.'
          - exp_labels: {severity: 'ticket', site: 'site-a', name: 'back'}
            exp_annotations:
              summary: 'The own function back at site-a has no replica, fails, is behind or has missed events.'
              action: 'Run auroramesh functions for the cause. Then retry its dead letters, or replay the alerts that it has missed.'
  - name: AuroraNotificationsFail fires
    interval: 1m
    input_series:
      - {series: 'aurora_notifications_failing_seconds{site="site-a",target="down"}', values: '0x5 60+60x60'}
      - {series: 'aurora_notifications_failing_seconds{site="site-a",target="brief"}', values: '0x17 60 120 180 0x40'}
      - {series: 'aurora_notifications_failing_seconds{site="site-a",target="strict"}', values: '0x60'}
      - {series: 'aurora_notifications_dropped_total{site="site-a",target="removed"}', values: '0x5 1x13 stale'}
      - {series: 'aurora_notifications_dropped_total{site="site-a",target="strict"}', values: '0x5 1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraNotificationsFail
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', target: 'down'}
            exp_annotations:
              summary: 'The target down of site-a does not get all of its notifications.'
              action: 'Run auroramesh notify status for the error, and auroramesh notify test after you have fixed it.'
          - exp_labels: {severity: 'ticket', site: 'site-a', target: 'strict'}
            exp_annotations:
              summary: 'The target strict of site-a does not get all of its notifications.'
              action: 'Run auroramesh notify status for the error, and auroramesh notify test after you have fixed it.'
  - name: AuroraSourceFails fires
    interval: 1m
    input_series:
      - {series: 'aurora_source_state{site="site-a",name="firewalls",kind="syslog",state="silent"}', values: '_x5 1x60'}
      - {series: 'aurora_source_state{site="site-a",name="restarted",kind="poll",state="stopped"}', values: '_x17 1 1 1 1'}
      - {series: 'aurora_source_state{site="site-a",name="ids",kind="file",state="ok"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraSourceFails
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', name: 'firewalls', state: 'silent'}
            exp_annotations:
              summary: 'The source firewalls at site-a is silent.'
              action: 'Run auroramesh sources for the cause and the next step.'
  - name: AuroraAPIFails fires
    interval: 1m
    input_series:
      - {series: 'aurora_http_requests_total{site="site-a",route="GET /api/v1/alerts",method="GET",code="503"}', values: '0+10x60'}
      - {series: 'aurora_http_requests_total{site="site-a",route="GET /api/v1/alerts",method="GET",code="200"}', values: '0+90x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraAPIFails
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a'}
            exp_annotations:
              summary: 'More than 5 % of the requests to the API of site-a fail.'
              action: 'Request /health of the site, which shows the failed component.'
  - name: AuroraDatabasePoolFull fires
    interval: 1m
    input_series:
      - {series: 'aurora_database_connections{site="site-a",instance="1",state="in_use"}', values: '10x60'}
      - {series: 'aurora_database_max_connections{site="site-a",instance="1"}', values: '10x60'}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraDatabasePoolFull
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', instance: '1'}
            exp_annotations:
              summary: 'A process of site-a (1) uses nearly all of its connections to the database.'
              action: 'Look for slow statements, or increase DATABASE_MAX_OPEN_CONNS up to the limit of the database server.'
  - name: AuroraSiteHoldsAlerts fires
    interval: 1m
    input_series:
      - {series: 'aurora_sharing_hold{site="site-a",reason="rules_lost"}', values: '0x3 1x60'}
      - {series: 'aurora_sharing_hold{site="site-b",reason="no_policy"}', values: '1x2 0x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraSiteHoldsAlerts
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a'}
            exp_annotations:
              summary: 'site-a sends no alerts, because it may not know its sharing rules.'
              action: 'Run auroramesh doctor at site-a for the reason. After a restore, check its gates and keys with auroramesh sharing resume.'
  - name: AuroraPolicyPending fires
    interval: 1m
    input_series:
      - {series: 'aurora_policy_pending{site="site-a"}', values: '0x3 1x60'}
    alert_rule_test:
      - eval_time: 40m
        alertname: AuroraPolicyPending
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a'}
            exp_annotations:
              summary: 'site-a has not applied the newest policy for half an hour.'
              action: 'Run auroramesh doctor at site-a for the reason. If a file was changed on its way, publish the policy again.'
  - name: AuroraCertificateExpires fires
    interval: 1m
    input_series:
      - {series: 'aurora_certificate_expiry_timestamp_seconds{site="site-a",file="/etc/auroramesh/site.crt"}', values: '864000x200'}
    alert_rule_test:
      - eval_time: 2h
        alertname: AuroraCertificateExpires
        exp_alerts:
          - exp_labels: {severity: 'ticket', site: 'site-a', file: '/etc/auroramesh/site.crt'}
            exp_annotations:
              summary: 'The certificate /etc/auroramesh/site.crt of site-a expires within two weeks.'
              action: 'The renewal fails: check the log of the function renewal. auroramesh authority list at the primary names the command for a new certificate.'
  - name: AuroraComponentDown fires
    interval: 1m
    input_series:
      - {series: 'aurora_component_up{site="site-a",component="database"}', values: '1x3 0x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AuroraComponentDown
        exp_alerts:
          - exp_labels: {severity: 'page', site: 'site-a', component: 'database'}
            exp_annotations:
              summary: 'database is down at site-a.'
              action: 'Run auroramesh doctor, or request /health of the site: both name the cause and the next step.'
  - name: AuroraComponentDown does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'aurora_component_up{site="site-a",component="database"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraComponentDown
        exp_alerts: []
  - name: AuroraLinkDown does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'aurora_link_status{site="site-a",peer="site-b",status="healthy"}', values: '1x60'}
      - {series: 'aurora_link_status{site="site-a",peer="site-b",status="down"}', values: '0x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraLinkDown
        exp_alerts: []
  - name: AuroraFunctionGone does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",function="alertsink",instance="1"}', values: '0x60'}
      - {series: 'up{job="auroramesh",function="alertsink",instance="2"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraFunctionGone
        exp_alerts: []
  - name: AuroraFunctionFails does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'aurora_function_invocations_total{site="site-a",function="alertintake",trigger="raise",outcome="invalid"}', values: '0+50x60'}
      - {series: 'aurora_function_invocations_total{site="site-a",function="alertintake",trigger="raise",outcome="ok"}', values: '0+50x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraFunctionFails
        exp_alerts: []
  - name: AuroraDeliveriesOld does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-a",peer="site-b"}', values: '30x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraDeliveriesOld
        exp_alerts: []
  - name: AuroraBacklogFull does not fire without a problem
    interval: 1m
    input_series:
      - {series: 'aurora_backlog_messages{site="site-a"}', values: '10x60'}
      - {series: 'aurora_backlog_max_messages{site="site-a"}', values: '1000x60'}
      - {series: 'aurora_backlog_bytes{site="site-a"}', values: '10x60'}
      - {series: 'aurora_backlog_max_bytes{site="site-a"}', values: '1000x60'}
    alert_rule_test:
      - eval_time: 30m
        alertname: AuroraBacklogFull
        exp_alerts: []
  - name: a stopped NATS server fires one alert
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x135'}
      - {series: 'up{job="auroramesh",site="site-a",function="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="jetstream"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="schedules"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="heartbeat"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_link_status{site="site-a",peer="site-b",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_outbox_oldest_seconds{site="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_http_requests_total{site="site-a",code="503"}', values: '0x5 0+10x130'}
      - {series: 'aurora_function_invocations_total{site="site-a",function="heartbeat",trigger="beat",outcome="unavailable"}', values: '0x5 0+4x130'}
      - {series: 'aurora_schedule_last_success_timestamp_seconds{site="site-a",function="heartbeat",trigger="beat"}', values: '0+60x5 300x130'}
      - {series: 'aurora_schedule_interval_seconds{site="site-a",function="heartbeat",trigger="beat"}', values: '15x135'}
      - {series: 'aurora_link_status{site="site-b",peer="site-a",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_link_finding{site="site-b",subject="site-a",role="secondary",kind="cut_off",status="down"}', values: '_x5 1x130'}
      - {series: 'aurora_link_echo_loss_ratio{site="site-b",peer="site-a"}', values: '0x5 1x130'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-b",peer="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_federation_reconciliation_age_seconds{site="site-b",peer="site-a",direction="inbound"}', values: '0x5 0+60x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraComponentDown", site="site-a", component="nats"}', value: 1}
  - name: a stopped database fires one alert
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x135'}
      - {series: 'up{job="auroramesh",site="site-a",function="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x135'}
      - {series: 'aurora_component_up{site="site-a",component="database"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_link_status{site="site-a",peer="site-b",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_outbox_oldest_seconds{site="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_http_requests_total{site="site-a",code="503"}', values: '0x5 0+10x130'}
      - {series: 'aurora_function_invocations_total{site="site-a",function="heartbeat",trigger="beat",outcome="unavailable"}', values: '0x5 0+4x130'}
      - {series: 'aurora_schedule_last_success_timestamp_seconds{site="site-a",function="heartbeat",trigger="beat"}', values: '0+60x5 300x130'}
      - {series: 'aurora_schedule_interval_seconds{site="site-a",function="heartbeat",trigger="beat"}', values: '15x135'}
      - {series: 'aurora_link_status{site="site-b",peer="site-a",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_link_finding{site="site-b",subject="site-a",role="secondary",kind="cut_off",status="down"}', values: '_x5 1x130'}
      - {series: 'aurora_link_echo_loss_ratio{site="site-b",peer="site-a"}', values: '0x5 1x130'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-b",peer="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_federation_reconciliation_age_seconds{site="site-b",peer="site-a",direction="inbound"}', values: '0x5 0+60x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraComponentDown", site="site-a", component="database"}', value: 1}
  - name: a stopped site fires one alert
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x5 0x130'}
      - {series: 'up{job="auroramesh",site="site-a",function="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x5 stale'}
      - {series: 'aurora_link_status{site="site-b",peer="site-a",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_link_finding{site="site-b",subject="site-a",role="secondary",kind="cut_off",status="down"}', values: '_x5 1x130'}
      - {series: 'aurora_link_echo_loss_ratio{site="site-b",peer="site-a"}', values: '0x5 1x130'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-b",peer="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_federation_reconciliation_age_seconds{site="site-b",peer="site-a",direction="inbound"}', values: '0x5 0+60x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraMetricsMissing", site="site-a"}', value: 1}
  - name: a stopped site that Prometheus does not scrape fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_status{site="site-b",peer="site-a",status="down"}', values: '0x5 1x130'}
      - {series: 'aurora_link_finding{site="site-b",subject="site-a",role="secondary",kind="cut_off",status="down"}', values: '_x5 1x130'}
      - {series: 'aurora_link_echo_loss_ratio{site="site-b",peer="site-a"}', values: '0x5 1x130'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="site-b",peer="site-a"}', values: '0x5 0+60x130'}
      - {series: 'aurora_federation_reconciliation_age_seconds{site="site-b",peer="site-a",direction="inbound"}', values: '0x5 0+60x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraLinkDown", site="site-a"}', value: 1}
  - name: a stopped function fires one alert
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x135'}
      - {series: 'up{job="auroramesh",site="site-a",function="ledger"}', values: '1x5 0x130'}
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x135'}
      - {series: 'aurora_component_up{site="site-a",component="ledger"}', values: '1x5 0x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraFunctionGone", site="site-a", function="ledger"}', value: 1}
  - name: a stopped gateway fires one alert
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x5 0x130'}
      - {series: 'up{job="auroramesh",site="site-a",function="ledger"}', values: '1x135'}
      - {series: 'aurora_component_up{site="site-a",component="nats"}', values: '1x5 stale'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraFunctionGone", site="site-a", function="gateway"}', value: 1}
  - name: short failures of the database do not hide a failing API
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="site-a",function="gateway"}', values: '1x135'}
      - {series: 'aurora_component_up{site="site-a",component="database"}', values: '1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0'}
      - {series: 'aurora_http_requests_total{site="site-a",code="503"}', values: '0x5 0+10x130'}
    promql_expr_test:
      - expr: count by (alertname, site, component, function) (count_over_time(ALERTS{alertstate="firing"}[3h]))
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AuroraAPIFails", site="site-a"}', value: 1}
  - name: a cut line fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_status{site="rome",peer="paris",status="down"}', values: '1x40 0x50'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="rome",peer="paris"}', values: '0+60x40 0x50'}
      - {series: 'aurora_link_finding{site="berlin",subject="rome",role="secondary",kind="cut_off",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="paris",subject="rome",role="secondary",kind="cut_off",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="berlin",role="primary",kind="no_hub",status="down"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraLinkDown", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraLinkDown
        exp_alerts:
          - exp_labels: {severity: page, site: rome, peer: rome, kind: cut_off}
            exp_annotations:
              summary: 'rome is cut off.'
              action: 'Check that rome runs and that its line works, and run auroramesh doctor there. The alerts wait at their site and are delivered when the link works again. If the site is gone for good, run auroramesh authority retire rome at the primary.'
  - name: an expired certificate fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_status{site="rome",peer="paris",status="down"}', values: '1x40 0x50'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="rome",peer="paris"}', values: '0+60x40 0x50'}
      - {series: 'aurora_link_finding{site="berlin",subject="rome",role="secondary",kind="cut_off",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="rome",role="secondary",kind="certificate_expired",status="down"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraLinkDown", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
    alert_rule_test:
      - eval_time: 20m
        alertname: AuroraLinkDown
        exp_alerts:
          - exp_labels: {severity: page, site: rome, peer: rome, kind: certificate_expired}
            exp_annotations:
              summary: 'The certificate of rome has expired.'
              action: 'To connect it again, run auroramesh invite rome --again at the primary, and auroramesh join there. The alerts wait at their site and are delivered when the link works again. If the site is gone for good, run auroramesh authority retire rome at the primary.'
  - name: a cut line of the primary fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_status{site="rome",peer="paris",status="down"}', values: '1x40 0x50'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="rome",peer="paris"}', values: '0+60x40 0x50'}
      - {series: 'aurora_link_finding{site="berlin",subject="berlin",role="primary",kind="cut_off",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="paris",subject="berlin",role="primary",kind="no_hub",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="berlin",role="primary",kind="no_hub",status="down"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraLinkDown", site="berlin"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a stopped primary without a label at its target fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_status{site="rome",peer="paris",status="down"}', values: '1x40 0x50'}
      - {series: 'aurora_federation_delivery_oldest_pending_seconds{site="rome",peer="paris"}', values: '0+60x40 0x50'}
      - {series: 'up{job="auroramesh",instance="1"}', values: '1 0x39 1x50'}
      - {series: 'aurora_component_up{site="berlin",instance="1",component="nats"}', values: '1 stale _x39 1x50'}
      - {series: 'aurora_link_finding{site="paris",subject="berlin",role="primary",kind="stopped",status="down"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="berlin",role="primary",kind="no_hub",status="down"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraMetricsMissing", site="berlin"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a target that has never answered fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'up{job="auroramesh",instance="127.0.0.1:8000"}', values: '0x40 1x50'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraMetricsMissing", site="127.0.0.1:8000"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a lossy line fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_transitions_total{site="rome",link="link-berlin-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_transitions_total{site="berlin",link="link-berlin-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_transitions_total{site="paris",link="link-paris-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_to_primary{site="rome",link="link-berlin-rome"}', values: '1x90'}
      - {series: 'aurora_link_finding{site="berlin",subject="rome",role="secondary",kind="lossy",status="degraded"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="paris",subject="rome",role="secondary",kind="lossy",status="degraded"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="rome",role="secondary",kind="lossy",status="degraded"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraEchoesLost", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a lossy line of the primary fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_finding{site="berlin",subject="berlin",role="primary",kind="lossy",status="degraded"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="paris",subject="paris",role="secondary",kind="lossy",status="degraded"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="rome",role="secondary",kind="lossy",status="degraded"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraEchoesLost", site="berlin"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a flapping line fires one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_transitions_total{site="rome",link="link-berlin-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_transitions_total{site="berlin",link="link-berlin-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_transitions_total{site="paris",link="link-paris-rome"}', values: '0+1x40 40x50'}
      - {series: 'aurora_link_to_primary{site="rome",link="link-berlin-rome"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraLinkFlaps", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: two sites with different clocks fire one alert
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_link_finding{site="berlin",subject="rome",role="secondary",kind="clock_skew",status="degraded"}', values: '1x40 stale'}
      - {series: 'aurora_link_finding{site="rome",subject="berlin",role="primary",kind="clock_skew",status="degraded"}', values: '1x40 stale'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraLinkDegraded", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: the alert for dead letters ends when they are gone
    interval: 1m
    input_series:
      - {series: 'aurora_link_follows{site="paris",peer="rome"}', values: '0x90'}
      - {series: 'aurora_function_dead_letters_total{site="rome",function="alertsink"}', values: '0x20 1x70'}
      - {series: 'aurora_dead_letters{site="rome"}', values: '0x20 1x20 0x50'}
    promql_expr_test:
      - expr: count by (alertname, site) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 55m
        exp_samples: [{labels: '{alertname="AuroraDeadLetters", site="rome"}', value: 1}]
      - {expr: ALERTS, eval_time: 55m, exp_samples: []}
  - name: a target without a site stays quiet for hours if its site is retired
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",instance="1"}', values: '1x5 0x200'}
      - {series: 'up{job="auroramesh",instance="2"}', values: '1x5 0x200'}
      - {series: 'aurora_component_up{site="rome",instance="1"}', values: '1x5'}
      - {series: 'aurora_component_up{site="oslo",instance="2"}', values: '1x5'}
      - {series: 'aurora_site_status{site="berlin",id="berlin",status="online"}', values: '1x200'}
      - {series: 'aurora_site_retired{site="berlin",id="rome"}', values: '_x100 1x100'}
    promql_expr_test:
      - eval_time: 3h
        expr: count by (site) (ALERTS)
        exp_samples: [{labels: '{site="2"}', value: 1}]
  - name: a stopped site pages unless most sites report its retirement
    interval: 1m
    input_series:
      - {series: 'up{job="auroramesh",site="rome"}', values: '0x30'}
      - {series: 'aurora_site_status{site="berlin",id="berlin",status="online"}', values: '1x30'}
      - {series: 'aurora_site_status{site="paris",id="paris",status="online"}', values: '1x30'}
      - {series: 'aurora_site_status{site="oslo",id="oslo",status="online"}', values: '1x30'}
      - {series: 'aurora_site_retired{site="berlin",id="rome"}', values: '1x30'}
      - {series: 'aurora_site_retired{site="paris",id="rome"}', values: '_x15 1x15'}
    promql_expr_test:
      - eval_time: 10m
        expr: count(ALERTS{alertname="AuroraMetricsMissing", alertstate="firing"})
        exp_samples: [{value: 1}]
      - eval_time: 20m
        expr: ALERTS
        exp_samples: []
