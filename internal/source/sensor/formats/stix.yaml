format: stix
product: STIX 2.1 indicator
note: The site reads the indicators of a bundle, and skips its other objects.
when: [spec_version, type, id]
only: [type=indicator]
title: name|pattern
observed_at: valid_from|created
external_id: id
closed: {from: revoked, values: ["true"]}
tlp: {from: object_marking_refs, note: the markings of TLP 1.0 and 2.0 and those that the bundle has defined before}
description: description
details: [indicator_types, pattern]
iocs: {from: pattern, note: "the values that it looks for, but not those after `!=` or `NOT`"}
mitre_techniques: kill_chain_phases.phase_name
