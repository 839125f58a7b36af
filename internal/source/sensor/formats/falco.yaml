format: falco
product: Falco alert
when: [rule, priority, output]
title: rule
severity: priority
observed_at: time
description: output
details: [source, tags]
affected_assets: [hostname|output_fields.hostname]
workloads:
  - - output_fields.k8s.ns.name|output_fields.ka.target.namespace
    - output_fields.k8s.pod.name|output_fields.ka.target.name
  - "output_fields[k8s.pod.name!][container.name!=host].container.name"
accounts: output_fields.ka.user.name|output_fields.ct.user|output_fields.user.name
hosts: [output_fields.fd.sip, output_fields.fd.cip, output_fields.fd.rip]
mitre_techniques: tags
