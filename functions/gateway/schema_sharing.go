package gateway

import (
	"maps"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// sharingDocs documents the schemas of sharing gates and trusted keys.
func sharingDocs() map[string]schemaDocs {
	sources := maxItems(federation.MaxGateSources, length(1, federation.MaxSource))
	iocTypes := maxItems(len(federation.IOCTypes()), oneOf(federation.IOCTypes()))
	setting := schemaDocs{
		"min_severity":   doc("Lowest severity that passes", oneOf(federation.Severities())),
		"sources":        doc("Sensors that pass, as in the field source of an alert. If empty, all pass", sources),
		"except_sources": doc("Sensors that do not pass", sources),
		"strip_iocs": doc("Types of IOCs that are removed from the field iocs of each alert that passes. Other fields are "+
			"not changed", iocTypes),
	}
	patch := maps.Clone(setting)
	patch["min_severity"] = doc("Lowest severity that passes. An empty value clears the field",
		oneOf(append(federation.Severities(), "")))
	peerGate := schemaDocs{
		"peer":       doc("ID of the peer", pattern(siteIDForm)),
		"direction":  doc("outbound: alerts to the peer; inbound: alerts from the peer"),
		"known":      doc("Whether this site knows the peer"),
		"set":        doc("Fields that are set for this peer. The others have the value of the default gate"),
		"updated_at": doc("When the gate was set; null for the default gate"),
		"warnings":   doc("The names in sources and except_sources that match no known sensor, with the probable ones"),
	}
	maps.Copy(peerGate, setting)
	policyGate := schemaDocs{"number": doc("Number of the policy", atLeast(1))}
	maps.Copy(policyGate, setting)
	publicKey := doc("Public key of the site, an nkey", pattern(keyForm))
	return map[string]schemaDocs{
		"PeerGate": peerGate, "GateSetting": setting, "GatePatch": patch,
		"SharingOverview": {
			"site_id": siteIDDoc(), "default": doc("The default gate, for peers without a gate of their own"),
			"gates": doc("Both gates of each peer that is known or has a gate of its own, sorted by peer"),
		},
		"SharingPreview": {
			"site_id": thisSiteDoc(), "severity": doc("Severity of the alert", oneOf(federation.Severities())),
			"tlp":      doc("TLP label that the alert would have", oneOf(federation.TLPs())),
			"gate":     doc("The default gate, for peers without a gate of their own"),
			"warnings": doc("Set if the alert has the name of a source instead of a sensor"),
			"peers":    doc("The result for each known peer, sorted by ID"),
		},
		"SharingGate": {
			"federation":   doc("Whether this site shares alerts at all"),
			"min_severity": doc("Lowest severity that is shared", oneOf(federation.Severities())),
			"tlps":         doc("TLP labels that are shared", maxItems(len(federation.TLPs()), oneOf(federation.TLPs()))),
			"policy": doc(
				"The gate of the policy in force, which restricts the gates of all peers; absent without a policy"),
		},
		"PolicyGate": policyGate,
		"PeerDecision": {
			"peer":          doc("ID of the peer", pattern(siteIDForm)),
			"admitted":      doc("Whether the alert would be shared with the peer"),
			"rule":          doc("Rule that decides", oneOf(federation.SharingRules())),
			"reason":        doc("Explanation of the rule with the value and the limit"),
			"stripped_iocs": doc("Types of IOCs in the alert that would be removed for this peer", iocTypes),
		},
		"TrustOverview": {"site_id": thisSiteDoc(), "keys": doc("One key for each site, sorted by site")},
		"TrustedKey": {
			"site_id": siteIDDoc(), "local": doc("Whether this is the site that responds"), "key": publicKey,
			"pinned_by": doc("first_seen: the key of the first message from the site; administrator: pinned by a person",
				oneOf([]federation.PinnedBy{federation.FirstSeen, federation.Administrator})),
			"pinned_at":       doc("When the key was pinned"),
			"unconfirmed_key": doc("New key of a rebuilt site according to the primary, until an administrator pins a key"),
			"former_keys":     doc("Keys that this one has replaced. They prove who wrote older entries of timelines"),
			"refused": doc("The latest rejected message in the name of the site; absent if there is none since the key was " +
				"pinned"),
		},
		"KeyRefusal": {
			"reason": doc("unsigned: no signature; bad_signature: the signature does not match the message; wrong_key: a valid "+
				"signature with another key; misdirected: the message is for another site", oneOf(identity.Reasons())),
			"key": doc("Key of the valid signature; only with the reason wrong_key", pattern(keyForm)),
			"at":  doc("When the message arrived. If there are many of the same kind, only some are recorded"),
		},
		"KeySetting": {"key": publicKey},
	}
}
