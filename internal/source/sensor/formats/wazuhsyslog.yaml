# Fields: src/os_csyslogd/alert.c of Wazuh 4.
format: wazuhsyslog
product: Wazuh and OSSEC, default format of syslog_output
note: If you can, set the format of `syslog_output` to `json`, which has more fields.
line:
  contains: ["Alert Level: "]
  pattern: >-
    ^(?:ossec: )?Alert Level: (?P<level>[0-9]+); Rule: (?P<rule>[0-9]+) - (?P<description>.*?); Location: (?P<location>[^;]*);(?:
    classification: (?P<groups>[^;]*);)?(?: srcip: (?P<srcip>[^;]*);)?(?: (?:src|dst)city: [^;]*;)*(?: dstip: (?P<dstip>[^;]*);)?(?:
    user: (?P<user>[^;]*);)? *(?P<log>.*)
when: [level, rule]
fields:
  # The location is "(AGENT) ADDRESS->LOG", or "HOST->LOG" for a device without an agent.
  agent: {from: location, pattern: '^\(?([^()>]+?)(?:\) |->)'}
  agent_ip: {from: location, pattern: '^\([^)]+\) ([0-9a-fA-F.:]+)->'}
title: description
source: {text: wazuh}
severity: {from: level, levels: {critical: 15, high: 12, medium: 7, low: 4}}
observed_at: syslog_time
description: log
details: {rule: rule, level: level, groups: groups, location: location}
affected_assets: [agent, agent_ip]
hosts: [srcip, dstip]
sensor: syslog_host
accounts: user
carries: log
