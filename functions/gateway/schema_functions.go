package gateway

import (
	"maps"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// functionDocs documents the schemas of functions and their calls.
func functionDocs() map[string]schemaDocs {
	nameInBody := doc("Name of the function. It must be absent or equal to the name in the path")
	own := schemaDocs{
		"name":          doc("Name of the function", pattern(functionNameForm)),
		"description":   doc("What the function does", length(0, federation.MaxTitle)),
		"on":            doc("Events that start the function", maxItems(20, oneOf(federation.FunctionTriggers()))),
		"every_seconds": doc("Interval of the schedule; absent if there is none", atLeast(0)),
		"query":         doc("Selects the alerts for the triggers alert and alert.changed"),
		"confirm":       doc("Whether a person must confirm a call on demand"),
		"allow": doc("What the function may return besides fields, verdicts, links, a report and a note for this site",
			maxItems(20, oneOf([]federation.FunctionRight{federation.MayTriage, federation.MayRaise, federation.MayShare}))),
		"max_tlp": doc("The strictest label that the function sees. The default is amber", oneOf(federation.TLPs())),
		"timeout_seconds": doc("Time limit of one call. The default is 30",
			upTo(federation.MaxFunctionTimeout.Seconds())),
		"parallel": doc("Maximum number of calls at the same time, to all replicas. The default is 8",
			upTo(federation.MaxFunctionParallel)),
		"per_minute": doc("Maximum number of calls per minute; absent if there is no limit", atLeast(0)),
		"attempts": doc("Number of failed calls after which an event becomes a dead letter. The default is 5",
			upTo(federation.MaxFunctionAttempts)),
		"from":       doc("ID of the site whose releases this site runs for the function. It needs a site with sign-in"),
		"auto":       doc("Whether these releases need no approval. This trusts their publisher with all that the function sees"),
		"created_at": doc("When the function was added. The site sets it; earlier events do not start the function"),
	}
	definition := maps.Clone(own)
	definition[wholeSchema], definition["name"] = optional("name"), nameInBody
	return map[string]schemaDocs{
		"OwnFunction": own, "FunctionDefinition": definition,
		"FunctionList": {"items": doc("The own functions by name, and then the built-in functions by name")},
		"FunctionStatus": {
			"name": doc("Name of the function"), "description": doc("What the function does"),
			"definition": doc("Definition of an own function; absent for a built-in one"),
			"state": doc("Whether the function does its work", oneOf([]federation.FunctionState{
				federation.FunctionOK, federation.FunctionNoReplica, federation.FunctionFailing, federation.FunctionBehind,
			})),
			"problem":      doc("Cause of a state other than ok, with the next step"),
			"replicas":     doc("Number of replicas that answer the discovery of NATS micro"),
			"machines":     doc("Names of the machines of these replicas, separated by commas"),
			"versions":     doc("Versions of the replicas of an own function, separated by commas"),
			"release":      doc("State of the releases of an own function that takes them"),
			"call_seconds": doc("Total time of the calls of an own function"),
			"per_minute": doc("For an own function, the events that it has finished in the last minute. For a built-in " +
				"function, the average number of calls since its start"),
			"calls":             doc("Number of calls since an own function was added, or a built-in function has started"),
			"errors":            doc("How many of these calls have failed"),
			"waiting":           doc("Number of events without a result"),
			"waiting_since":     doc("Time of the oldest waiting event, except those of a replay"),
			"dead_letters":      doc("Number of events that have become dead letters"),
			"expired":           doc("Number of events that have waited for longer than 7 days"),
			"withheld":          doc("Number of events that the function was not allowed to see"),
			"last_success_at":   doc("When a call last succeeded"),
			"last_error":        doc("Error of the last failed call"),
			"last_error_at":     doc("When a call last failed"),
			"last_expired_at":   doc("When an event last expired"),
			"unreachable_since": doc("Since when calls find no replica"),
		},
		"FunctionTarget": {
			wholeSchema: optional("name"), "name": nameInBody,
			"alert_id":  doc("ID of an alert at this site", length(0, federation.MaxAlertID)),
			"ioc":       doc("A value. Together with an alert, it must be one of its IOCs", length(0, federation.MaxIOCValue)),
			"confirmed": doc("Whether a person has confirmed the call. A function with confirm needs it"),
		},
		"FunctionReplay": {
			wholeSchema: optional("name"), "name": nameInBody,
			"query": doc("Selects the alerts; status:all selects every alert"),
			"after": doc("Value of next from the previous response"),
		},
		"FunctionReplayed": {
			"queued": doc("Number of alerts that were queued, without those that wait from an earlier replay"),
			"next":   doc("Present if more alerts match"),
		},
		"FunctionCall": {
			"id": doc("ID of the call"), "function": doc("Name of the function"),
			"state": doc("How far the call has got. A running call is waiting", oneOf([]federation.FunctionCallState{
				federation.CallWaiting, federation.CallSucceeded, federation.CallFailed, federation.CallWithheld,
				federation.CallExpired,
			})),
			"error": doc("Why the call has no result"), "result": doc("The answer of the function"), "skipped": skippedDoc(),
		},
		"FunctionEvent": {
			"id": doc("ID of the event, which is the same in each attempt"), "site": siteIDDoc(),
			"type": doc("Type of the event", oneOf([]federation.FunctionEventType{
				federation.EventAlertCreated, federation.EventAlertChanged, federation.EventSighting, federation.EventCase,
				federation.EventLink, federation.EventDemand, federation.EventSchedule,
			})),
			"time": doc("When the event happened"), "attempt": doc("Number of the attempt", atLeast(1)),
			"tlp":       doc("Label of the event, which its result inherits", oneOf(federation.TLPs())),
			"recovered": doc("Whether the function may have got this event before a restore or a failover"),
			"replay":    doc("Whether a person has run the function over stored alerts"),
			"alert":     doc("The alert at the time of the call"), "case": doc("The case at the time of the call"),
			"ioc": doc("The value that a person has selected"), "person": doc("Who has called the function"),
			"sighting": doc("The indicator that alerts match"), "link": doc("The change of the status of a link"),
			"cursor": doc("Cursor of the last result of the schedule that had one"),
		},
	}
}

func skippedDoc() schemaOption {
	return doc("A sentence for each part of the result that was not applied")
}

// resultDocs documents the schemas of the results of own functions.
func resultDocs() map[string]schemaDocs {
	description := func() schemaDocs {
		return schemaDocs{
			"fields": doc("Texts by name"), "verdicts": doc("Judgements about values, such as IOCs"),
			"links": doc("Links to pages about the alert"), "report": doc("A longer text"),
		}
	}
	result, stored := description(), description()
	maps.Copy(result, schemaDocs{
		"note": doc("Note for the timeline of the alert"), "owner": doc("New owner of the alert"),
		"severity": doc("New severity of the alert", oneOf(federation.Severities())),
		"status":   doc("New status of the alert", oneOf(federation.AlertStatuses())),
		"alerts":   doc("New alerts"), "cursor": doc("Position that the next event of the schedule contains"),
	})
	maps.Copy(stored, schemaDocs{
		"function": doc("Name of the function"), "at": doc("When the result was stored"), "skipped": skippedDoc(),
		"version": doc("Version of the function; unknown if its reply has named none"),
		"ioc":     doc("The IOC for which the function was called; absent if it was called for the alert"),
	})
	return map[string]schemaDocs{
		"FunctionResult": result, "StoredResult": stored,
		"AlertResultList": {"items": doc("The results, by function")},
		"Verdict": {
			"value": doc("The value that was judged"), "level": doc("The judgement", oneOf(federation.VerdictLevels())),
			"text": doc("Reason for the judgement"), "function": doc("Name of the function; only in an alert"),
		},
		"ResultLink": {"title": doc("Text of the link"), "url": doc("URL with http or https")},
	}
}
