package gateway

import (
	"maps"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// caseDocs documents the schemas of cases.
func caseDocs() map[string]schemaDocs {
	severity := doc("Severity", oneOf(federation.Severities()))
	title := doc("Short summary in one line", length(1, federation.MaxCaseTitle))
	follows := doc("ID of the case that this one continues", length(0, 36))
	alertIDs := doc("IDs of alerts at this site. The participating sites see them without their raw logs",
		maxItems(ask.MaxCaseAlerts))
	term := doc("ID of the accepted offer or the takeover that made the site the owner; empty if it opened the case. The site sets it in new entries",
		length(0, 36))
	closed := doc("Whether the case is closed")
	assignee := doc("The person at the owning site who leads the work. A new owner starts without one",
		length(0, ask.MaxOwner))
	reason := func(of string) schemaOption { return doc("Reason "+of, length(0, federation.MaxReason)) }

	c := schemaDocs{
		"id": doc("ID of the case, the same at every site", length(36, 36)), "title": title, "follows": follows,
		"severity":      severity,
		"tlp":           doc("Label of the case, which never changes", oneOf(federation.TLPs())),
		"closed":        closed,
		"owner_site_id": doc("The site that is responsible for the case", pattern(siteIDForm)),
		"term":          term,
		"site_ids":      doc("All participating sites, with the owner"),
		"offer": doc("The last offer of the case by its owner. If there is none, it is the offer that made this site the owner, or null " +
			"if the case was never handed over or was taken over"),
		"alerts":     doc("The alerts that belong to the case"),
		"tasks":      doc("The tasks of the case"),
		"opened_at":  doc("When the case was opened, by the clock of that site"),
		"updated_at": doc("When the last entry was written, by the clock of its site"),
		"summary":    doc("What happened and what was done. Lists of cases omit it", length(0, federation.MaxCaseSummary)),
		"verdict":    doc("The conclusion, if the owner has reached one", oneOf(federation.CaseVerdicts())),
		"assignee":   assignee,

		"values":           doc("The IOCs and assets that people have added. Lists of cases omit them"),
		"warnings":         doc("Why the assigned person cannot act. Only in the response to an assignment"),
		"rebuilt_site_ids": doc("Participants that have lost the case in a rebuild. Only in the response to a change"),
		"removed_alerts":   doc("The alerts that were removed from the case. Lists of cases omit them"),
	}
	document := maps.Clone(c)
	document["entries"] = doc("The timeline, which is the same at every site. The other fields are computed from it")
	document["rules"] = doc("Number of the rules by which the other fields are computed from the timeline", atLeast(1))

	task := schemaDocs{
		"task":   doc("UUID of the task. Without it, a new task is added", length(0, 36)),
		"text":   doc("What there is to do", length(1, federation.MaxTask)),
		"person": doc("Who does it", length(0, ask.MaxOwner)),
		"done":   doc("Whether the task is done"),
	}
	shownTask := maps.Clone(task)
	task[wholeSchema] = optional("task", "done")
	maps.Copy(shownTask, schemaDocs{
		"task": doc("UUID of the task", length(36, 36)), "site_id": siteIDDoc(),
		"updated_at": doc("When the task was last changed"),
	})

	handOver := func(of string) schemaOption { return doc(of, length(1, federation.MaxHandOver)) }
	offer := schemaDocs{
		"to":         doc("The site to which the case is offered", pattern(siteIDForm)),
		"assessment": handOver("What has happened"), "last_action": handOver("What was done last"),
		"next_step": handOver("What to do next"), "blockers": handOver("What prevents progress"),
		"term": term,
	}
	shownOffer := maps.Clone(offer)
	maps.Copy(shownOffer, schemaDocs{
		"id": doc("ID of the offer", length(36, 36)), "from": doc("The site that offers the case", pattern(siteIDForm)),
		"state": doc("open: without an answer; accepted; rejected; or ended, if the other site will never answer",
			oneOf([]federation.OfferState{
				federation.OfferOpen, federation.OfferAccepted, federation.OfferRejected, federation.OfferEnded,
			})),
		"withdrawn": doc("Whether the owner has withdrawn the offer. An offer that was accepted before stays accepted"),
		"reason":    reason("of the rejection"),
		"person":    doc("Who made the offer", length(0, ask.MaxOwner)),
		"verified":  doc("Whether this person had signed in"),
		"at":        doc("When the offer was made, by the clock of its site"),
	})

	return map[string]schemaDocs{
		"Case": c, "CaseDocument": document, "ListCase": listDocs("The cases of this page"),
		"CaseAlert": {
			"site_id":      doc("The site that raised the alert", pattern(siteIDForm)),
			"id":           doc("ID of the alert at that site", length(1, federation.MaxAlertID)),
			"copy":         doc("The alert without its raw log. It is missing if another site added the alert"),
			"omitted_iocs": doc("Number of IOCs of the alert, if they were too large for the copy", atLeast(0)),
			"added_at":     doc("When the alert was added"),
		},
		"CaseValue": {
			"type":     doc("asset, or the type of an IOC. If a request omits it, it is inferred"),
			"value":    doc("The value. In a request it may be defanged", length(1, federation.MaxIOCValue)),
			"entry_id": doc("ID of the note that added the value. It is missing for a value of an alert", length(0, 36)),
		},
		"CaseValues": {
			"items":   doc("The own values of the case, and then those of its alerts"),
			"omitted": doc("Number of values that do not fit into the response", atLeast(0)),
			"related": doc("The other cases of this site that have one of the IOCs"),
		},
		"FoundCases": {
			"items": doc("The first cases: open ones first, then by severity", maxItems(federation.MaxNewestFound)),
			"total": doc("Number of all matching cases", atLeast(0)),
		},
		"FoundCase": {
			"id": c["id"], "title": title, "severity": severity, "closed": closed,
			"matched": doc("The first matching value. It is missing if a text matches"),
		},
		"CaseIndicators": {
			"values": doc("IOCs of the case. Default: all but assets, user agents, and internal addresses and names",
				maxItems(ask.MaxIndicators)),
			"reason": doc("Why the sites are to watch for them. Default: the end of the ID of the case",
				length(0, federation.MaxIndicatorReason)),
			"confirm": doc("Add the indicators although the site has warned about them with the status 409"),
		},
		"TaskBody": task, "Task": shownTask, "OfferBody": offer, "Offer": shownOffer,
		"ChangedBody": {
			"title": title, "severity": severity, "closed": closed, "reason": reason("of the change"), "term": term,
			"summary":  doc("What happened and what was done", length(0, federation.MaxCaseSummary)),
			"verdict":  doc("The conclusion. An empty text clears it", oneOf(append(federation.CaseVerdicts(), ""))),
			"assignee": assignee,
		},
		"EvidenceBody": {
			"name":   doc("Name of the file without its folder", length(1, federation.MaxFileName)),
			"sha256": doc("SHA-256 of the file", pattern("^[0-9a-f]{64}$")),
			"size":   doc("Size in bytes", upTo(federation.MaxFile)),
			"text":   doc("A note about the file", length(0, federation.MaxNote)),
		},
		"NewCase": {
			"id": doc("A new UUID that the client chose. A second request with the same ID opens no second case",
				length(0, 36)),
			"title": title, "severity": doc("Severity. Default: the highest severity of the alerts, or medium",
				oneOf(federation.Severities())),
			"tlp": doc("Label of the case. Default: the strictest label of the alerts, or amber. With amber+strict or red, the case stays at this site",
				oneOf(federation.TLPs())),
			"follows": follows, "alert_ids": alertIDs, "site_ids": doc("Sites to invite"),
		},
		"CaseInput": {
			"seen": doc("For close_alerts: what you have seen of each alert, by its ID at this site. An alert that is worse " +
				"stays open, and the response has the status 409"),
			"kind": doc("What to add. With taken_over, this site becomes the owner in place of a deleted "+
				"site or, with confirm, of one whose link is down", oneOf([]federation.EntryKind{
				federation.EntryNote, federation.EntryEvidence, federation.EntryCaseAlert, federation.EntryInvited,
				federation.EntryTask, federation.EntryAlertRemoved,
				federation.EntryOffered, federation.EntryWithdrawn, federation.EntryAccepted, federation.EntryRejected,
				federation.EntryChanged, federation.EntryTakenOver,
			})),
			"id": doc("A new UUID that the client chose. A second request with the same ID adds no second entry",
				length(0, 36)),
			"text": doc("Text of a note", length(1, federation.MaxNote)),
			"file": doc("Evidence: a file that was sent to POST /api/v1/files before"),
			"confirm": doc("Send an invitation, offer, value or takeover although the site has warned about it " +
				"with the status 409"),
			"alert_ids": alertIDs, "site_id": doc("The invited site", pattern(siteIDForm)),
			"task":   doc("A new task, or the new state of an existing one"),
			"offer":  doc("The offer. All of its texts are required"),
			"change": doc("The fields that change"),
			"close_alerts": doc("With a change that closes the case: also close its alerts at this site. If the case is " +
				"closed already, each participating site can do this"),
			"close_at_origins": doc("With close_alerts, at the owner: also ask the sites that raised the alerts to close " +
				"those on which nobody works there"),
			"add_values":    doc("With the kind note, whose text is then optional: IOCs and assets to add to the case"),
			"remove_values": doc("With the kind note: own IOCs and assets to remove from the case"),
			"previous": doc("The title, severity, summary, verdict and assignee that you have seen. A change that would " +
				"replace another value, or close alerts with another verdict, fails with the status 409"),
			"previous_alert_ids": doc("The alerts that you have seen in the case. If it has a further one, closing it with " +
				"close_alerts fails with the status 409"),
			"reason": reason("of a withdrawal, an acceptance, a rejection or a takeover"),
		},
	}
}
