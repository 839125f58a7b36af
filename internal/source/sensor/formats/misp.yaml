format: misp
product: MISP event
when: [Event.info, Event.uuid]
title: Event.info
severity:
  from: Event.threat_level_id
  values: {1: high, 2: medium, 3: low, 4: info}
observed_at: Event.timestamp|Event.date
external_id: Event.uuid
tlp: {from: Event.Tag.name, note: a tag such as `tlp:green`}
details: {organisation: Event.Orgc.name, tags: Event.Tag.name}
misp_attributes:
  from: [Event.Attribute, "Event.Object[deleted!=true][deleted!=1].Attribute"]
  note: attributes with `to_ids` that are not deleted, except file names
mitre_techniques: Event.Tag.name
