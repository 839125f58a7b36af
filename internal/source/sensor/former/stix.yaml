format: stix
when: [spec_version, type, id]
only: [type=indicator]
title: name|pattern
observed_at: valid_from|created
external_id: id
closed: {from: revoked, values: ["true"]}
tlp:
  from: object_marking_refs
  note: the four standard markings
  values:
    marking-definition--613f2e26-407d-48c7-9eca-b8e91df99dc9: clear
    marking-definition--34098fce-860f-48ae-8e50-ebd3cc5e41da: green
    marking-definition--f88d31f6-486f-44da-b317-01333bde0b82: amber
    marking-definition--5e57c739-391a-4eb3-b6be-7d15ca92d5ed: red
description: description
details: [indicator_types, pattern]
iocs: {from: pattern, note: the values in quotes}
mitre_techniques: kill_chain_phases.phase_name
