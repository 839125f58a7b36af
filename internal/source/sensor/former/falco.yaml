format: falco
when: [rule, priority, output]
title: rule
severity: priority
observed_at: time
description: output
details: [source, tags]
affected_assets: [hostname|output_fields.hostname]
hosts: [output_fields.fd.sip, output_fields.fd.cip, output_fields.fd.rip]
mitre_techniques: tags
