package gateway

import (
	"maps"
	"strconv"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// commonAlertDocs documents the fields that new and stored alerts have in common.
func commonAlertDocs() schemaDocs {
	return schemaDocs{
		"title":       doc("Short summary in one line", length(1, federation.MaxTitle)),
		"description": doc("Detailed description", length(0, federation.MaxDescription)),
		"severity":    doc("Severity", oneOf(federation.Severities())),
		"tlp": doc("Label of the Traffic Light Protocol 2.0. Alerts with amber+strict and red never leave the site. "+
			"The default is amber. Case and a leading TLP: are ignored", oneOf(federation.TLPs())),
		"source": doc("Sensor or rule that raised the alert. \"federation:<site>\" marks an alert from a peer and is "+
			"rejected in new alerts", length(1, federation.MaxSource)),
		"asset_type": doc("Type of the affected assets, e.g. server", length(0, federation.MaxAssetType)),
		"affected_assets": doc("Affected hosts, accounts or services",
			maxItems(federation.MaxAssets, length(1, federation.MaxAsset))),
		"iocs": doc("Indicators of compromise. They are stored in canonical form: refanged, sorted and without " +
			"duplicates. Values that cannot be parsed are left out and listed in warnings"),
		"mitre_techniques": doc("IDs of ATT&CK techniques", maxItems(federation.MaxTechniques, pattern(techniqueForm))),
		"raw_log":          doc("Log line that led to the alert, as text", length(0, federation.MaxRawLog)),
		"observed_at":      doc("When the sensor observed the activity"),
	}
}

// alertDocs documents the schemas of alerts.
func alertDocs() map[string]schemaDocs {
	seen := schemaDocs{
		"external_id": doc("The sensor's own ID of the event or finding. A later record with the same source and ID updates "+
			"the alert", length(0, federation.MaxExternalID)),
	}
	newAlert := commonAlertDocs()
	maps.Copy(newAlert, seen)
	newAlert["closed"] = doc(
		"Whether the sensor needs no action: the finding was resolved, or a check has passed. Such a " +
			"record creates no alert")
	newAlert["incident"] = doc("Whether external_id names an incident that has its own status at the sensor, and " +
		"not an event in a log. An incident with a new ID never joins a closed alert")
	newAlert["changed_at"] = doc("When the sensor last changed the finding with this external_id. The record with the " +
		"latest time counts, so a finding that the sensor has reopened returns to the queue")
	newAlert["series"] = doc("The condition of which the record is one event, such as the fingerprint of Alertmanager. " +
		"A closed record also closes the open events of its series that were observed before ended_at")
	newAlert["ended_at"] = doc("When the event of a closed record with a series has ended")
	newAlert["inner"] = doc("The record of another product inside this one")
	newAlert["former"] = doc("Set by auroramesh ingest: identifies the same record as a released version reads it, " +
		"so that the site recognises records from before its upgrade. Other clients omit it")
	newAlert["older"] = doc("Like former, for up to eight older versions")
	newAlert["former_title"] = doc("Set by auroramesh ingest: the title that a released version gives the same record. " +
		"A severity rule matches it if this leads to a higher severity")
	newAlert["former_assets"] = doc("Like former_title, for the assets that only that version finds")
	newAlert["former_iocs"] = doc("Like former_title, for the values of the IOCs that only that version finds")
	newAlert["raw_log"] = doc("Log line that led to the alert: text of at most 131072 characters, or any JSON value, "+
		"which is stored as compact text", anyValue)

	alert := commonAlertDocs()
	maps.Copy(alert, seen)
	maps.Copy(alert, schemaDocs{
		"occurrences":   doc("Number of records that belong to the alert", atLeast(1)),
		"first_seen_at": doc("Time of the earliest record"),
		"last_seen_at":  doc("Time of the latest record"),
		"assets_total": doc("Number of affected assets. affected_assets lists at most "+strconv.Itoa(federation.MaxAssets),
			atLeast(0)),
		"closed_at":   doc("When the alert was resolved or became a false positive"),
		"previous_id": doc("ID of the closed alert that this one continues"),
		"attention":   doc("Present if the alert changed after somebody had begun to work on it"),
		"owners":      doc("People who work on the alert, at any site; absent if there are none"),
		"fields":      doc("Texts that own functions of this site have added, by name; absent if there are none"),
		"verdicts":    doc("Judgements of own functions of this site; absent if there are none"),
		"muted_by":    doc("ID of the mute rule that hides the alert from the queue; absent if no rule does"),
		"erased": doc("The part of the alert that was erased, if any",
			oneOf([]federation.ErasureTarget{federation.EraseRawLog, federation.EraseAlert})),
		"recovered_from": doc("Peer that returned this version of the alert after this site had restored an older database",
			pattern(siteIDForm)),
		"id":     doc("ID of the alert at this site"),
		"status": doc("Triage status at this site", oneOf(federation.AlertStatuses())),
		"version": doc(
			"Version of the alert at its origin. It starts with 1 and rises with each change, not always by 1. The "+
				"same version has the same content at every site", atLeast(1)),
		"retraction": doc("Present if the origin has retracted the alert"),
		"dedup_hash": doc("Identifies the alert at this site"),
		"created_at": doc("When the alert was stored at this site"),
		"updated_at": doc("When the alert was last changed at this site"),
		"origin":     doc("Site that raised the alert; only in alerts from peers"),
	})

	raised := maps.Clone(alert)
	raised["outcome"] = doc(
		"What the site did with the record: it created the alert, was counted there, or had arrived before",
		oneOf([]federation.Outcome{federation.Created, federation.Occurred, federation.KnownAgain}))
	raised["warnings"] = doc(
		"Input that could not be parsed and is not part of the alert; absent if there are no warnings")

	patch := commonAlertDocs()
	for _, immutable := range []string{"source", "raw_log", "observed_at"} {
		delete(patch, immutable)
	}
	patch["status"] = doc("Triage status", oneOf(federation.AlertStatuses()))
	patch["reason"] = doc("Why the status changes. The timeline of the alert shows it", length(0, federation.MaxReason))
	patch["duplicate"] = doc("Close the alert as a duplicate; only together with the status resolved. The reason in " +
		"the timeline then begins with the word Duplicate, so reason may have at most 489 characters")
	patch["retraction"] = doc("Reason for retracting the alert. A retraction is final: after it, only the status can "+
		"change",
		length(1, federation.MaxRetraction))

	patch["seen"] = doc("What you have seen of the alert that you close or retract. If it is worse, the response has " +
		"the status 409. Without it and If-Match, this happens only if the severity has risen since the alert was " +
		"raised, or since somebody at this site last worked on it")
	return map[string]schemaDocs{
		"InnerRecord": {
			"title": doc("Product and title of the inner record. Records with different inner titles are different alerts",
				length(0, federation.MaxInnerTitle)),
			"incident": doc("ID of the inner record, if it is an incident. A new one never joins a closed alert",
				length(0, federation.MaxExternalID)),
			"closed": doc("Whether the inner record needs no action. The record then may join a closed alert"),
		},
		"NewAlert": newAlert, "Alert": alert, "RaisedAlert": raised, "AlertPatch": patch,
		"Seen": {
			"severity":       doc("The closure covers no higher severity", oneOf(federation.Severities())),
			"assets_total":   doc("The closure covers no further assets. If absent, this site does not check them", atLeast(0)),
			"accepts_assets": doc("The closure also covers further assets, here and at the origin"),
		},
		"ListAlert": listDocs("The alerts of this page, in the requested order"),
		"Retraction": {
			"at": doc("When the origin retracted the alert, by its clock"), "reason": doc("Reason that the origin gave"),
		},
		"Attention": {
			"at": doc("When the alert changed"),
			"reason": doc("What changed: its severity has risen, or another asset is affected", oneOf([]string{
				federation.AttentionSeverity, federation.AttentionAsset,
			})),
		},
		"Occurrence": {
			"number":          doc("Number of the record, starting with 1", atLeast(1)),
			"at":              doc("The sensor's time, or the time of arrival"),
			"affected_assets": doc("Assets in the record"), "raw_log": doc("Log line of the record"),
		},
		"AffectedAsset": {
			"asset": doc("Host, account or service"), "first_seen_at": doc("Time of its first record"),
			"last_seen_at": doc("Time of its latest record"),
		},
		"ListOccurrence":    listDocs("The last records, newest first"),
		"ListAffectedAsset": listDocs("The assets of this page, in alphabetical order"),
		"IOC": {
			"type":  doc("Type of the IOC", oneOf(federation.IOCTypes())),
			"value": doc("Value in canonical form", length(1, federation.MaxIOCValue)),
		},
		"Origin": {
			"site_id": siteIDDoc(), "site_name": doc("Name of the site"), "alert_id": doc("ID of the alert at its origin"),
			"raised_at":   doc("When the alert was stored at its origin, by the origin's clock"),
			"received_at": doc("When the alert was stored here, by this site's clock"),
			"status":      doc("Triage status at the origin", oneOf(federation.AlertStatuses())),
			"updated_at":  doc("When the origin last changed the alert, by its clock"),
			"source":      doc("Sensor or rule that raised the alert at its origin"),
			"muted":       doc("Whether a mute rule hides the alert at its origin"),
			"excluded_at": doc("Since when this site knows that the gate of the origin lets no further versions pass"),
			"backfilled":  doc("The alert was old when this site joined or a wider gate admitted it, so it notifies nobody"),
		},
	}
}

// listDocs documents the schema of a list. items describes its elements.
func listDocs(items string) schemaDocs {
	return schemaDocs{
		"items": doc(items),
		"total": doc("Total number of items, or the number of items counted if more is true"),
		"more": doc("Whether there are more items than total. At most " + strconv.Itoa(federation.MaxCountedAlerts) +
			" alerts are counted; the last page has the exact number"),
		"skip":        doc("Number of items before this page"),
		"limit":       doc("Maximum number of items on this page"),
		"next":        doc("Position of the next page: send it as after, or as updated_since if the request had that"),
		"searched_to": doc(searchedToDoc),
		"indexing":    doc(indexingDoc),
		"uncounted":   doc("Present if total covers only the page, because the request has preferred a quick answer"),
		"hints":       doc(hintsDoc),
		"looked_to": doc("Position up to which alerts were examined, if the page is not full and " +
			"there are more alerts. To continue, use it as after and reduce skip by total"),
	}
}

func siteIDDoc() schemaOption { return doc("ID of the site", pattern(siteIDForm)) }

func thisSiteDoc() schemaOption { return doc("ID of the site that responds", pattern(siteIDForm)) }
