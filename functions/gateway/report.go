package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (g *gateway) registerReports(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/reports/shift", "get-shift-report", tagAlerts, "Summarise a shift",
		"Returns the alerts of a period by severity, source and site, the alerts that were open at its end, the median times "+
			"until alerts had an owner and until they were closed, the closed alerts with reasons, the cases, the "+
			"incidents, the mute rules, and the link failures.")
	for _, name := range []string{"from", "to"} {
		op.Parameters = append(op.Parameters, &huma.Param{
			Name: name, In: "query", Required: true, Description: map[string]string{
				"from": "Start of the period", "to": "End of the period, at most 31 days later",
			}[name],
			Schema: &huma.Schema{Type: huma.TypeString, Format: "date-time"},
		})
	}
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[federation.ShiftReport], error) {
		p := ask.ReportPeriod{From: in.time("from"), To: in.time("to")}
		report, err := callValid(ctx, g, ask.ShiftReport, p)
		if err == nil {
			report.Problems = problems.ForCaller(ctx, problems.Read(ctx, g.bus, problems.Query{}))
		}
		return reply(report, err)
	})
}

// reportDocs documents the schemas of reports.
func reportDocs() map[string]schemaDocs {
	return map[string]schemaDocs{
		"ShiftReport": {
			"from": doc("Start of the period"), "to": doc("End of the period"), "site_id": siteIDDoc(),
			"received":    doc("Number of alerts that the site stored in the period", atLeast(0)),
			"muted":       doc("The received alerts that a mute rule hides, by severity; they are not in open"),
			"by_severity": doc("The same by severity, highest first"), "by_source": doc("The same by source, most alerts first"),
			"by_site":       doc("The same by the site that raised the alert, most alerts first"),
			"open":          doc("Alerts that were open at the end of the period, by severity"),
			"open_alerts":   doc("The newest critical and high alerts among them", maxItems(2*federation.MaxReportAlerts)),
			"to_owner":      doc("Time until the alerts of the period had an owner"),
			"to_close":      doc("Time until the alerts that were closed in the period were closed"),
			"closed":        doc("Alerts that were closed in the period, by status"),
			"closed_alerts": doc("Those with the highest severity", maxItems(federation.MaxReportAlerts)),
			"link_failures": doc("Times in which a link was not healthy"),
			"cases": doc("Cases that were open at some time in the period, as they were at its end, highest severity first",
				maxItems(federation.MaxReportCases)),
			"problems":     doc("The problems of this site and its peers at the time of the request"),
			"more_cases":   doc("Whether further cases are omitted"),
			"partial":      doc("Whether the period has too many alerts to count. The figures then contain only the newest"),
			"outcomes":     doc("The received alerts by their state at the end of the period. They add up to by_severity"),
			"open_rows":    doc("Like open_alerts, but many alerts of one rule take one row"),
			"closed_rows":  doc("Like closed_alerts, but many alerts of one rule take one row"),
			"settled_rows": doc("The same for the received alerts that were settled at their origin"),
			"incidents":    doc("The problems of this site and its peers in the period, oldest first"),
			"mute_rules":   doc("The mute rules that were active in the period and are not deleted, newest first"),

			"unlisted_incidents":  doc("Number of omitted incidents", atLeast(0)),
			"unlisted_mute_rules": doc("Number of omitted mute rules", atLeast(0)),
		},
		"ReportOutcome": {
			"severity": doc("Severity", oneOf(federation.Severities())),
			"open":     doc("Alerts that needed work", atLeast(0)),
			"closed":   doc("Alerts that were closed at this site", atLeast(0)),
			"settled":  doc("Alerts that their origin had closed or retracted, and that needed no work here", atLeast(0)),
			"muted":    doc("Alerts that a mute rule hides, and that were not closed", atLeast(0)),
		},
		"ReportRow": {
			"rules": doc("Number of different rules, if the row has the storm of an IOC or an asset", atLeast(0)),
			"term":  doc("The term of a query with that IOC or asset"),
			"alert": doc("The newest alert of the row"), "alerts": doc("Number of alerts", atLeast(1)),
			"first_at": doc("When this site stored the oldest one"),
		},
		"ReportIncident": {
			"site_id": siteIDDoc(), "kind": doc("Kind of the problem, or downtime"), "title": doc("What was wrong"),
			"from": doc("When this site noticed the problem, or its last heartbeat before a downtime"),
			"to":   doc("End of the problem. It is missing if the problem had not ended in the period"),
		},
		"ReportCount": {"name": doc("Severity, source, site or status"), "alerts": doc("Number of alerts", atLeast(0))},
		"ReportMedian": {
			"alerts":  doc("Number of alerts with this time", atLeast(0)),
			"seconds": doc("The median. It is missing without alerts", atLeast(0)),
		},
		"ReportAlert": {
			"id":       doc("ID at this site", length(1, federation.MaxAlertID)),
			"title":    doc("Title", length(1, federation.MaxTitle)),
			"severity": doc("Severity", oneOf(federation.Severities())),
			"status":   doc("Present status at this site", oneOf(federation.AlertStatuses())),
			"tlp":      doc("Label", oneOf(federation.TLPs())),
			"source":   doc("Sensor or rule"), "site_id": siteIDDoc(), "created_at": doc("When this site stored the alert"),
			"owners": doc("The people who work on the alert"), "closed_at": doc("When the alert was closed"),
			"reason": doc("Why the alert was closed"), "person": doc("Who closed the alert"),
		},
		"ReportCase": {
			"id": doc("ID of the case", length(36, 36)), "title": doc("Title", length(1, federation.MaxCaseTitle)),
			"severity":      doc("Severity", oneOf(federation.Severities())),
			"tlp":           doc("Label", oneOf(federation.TLPs())),
			"owner_site_id": doc("The site that owned the case"),
			"offered_to":    doc("The site that had not answered an offer"),
			"opened_at":     doc("When the case was opened"),
			"closed_at":     doc("When the case was closed. It is missing if the case was still open"),
			"hand_overs":    doc("Changes of the owner in the period, oldest first"),
		},
		"ReportHandOver": {
			"from": doc("The former owner"), "to": doc("The new owner"), "at": doc("When the new owner accepted the case"),
		},
		"LinkFailure": {
			"link_id": doc("ID of the link"), "status": doc("Worst status of the link in that time",
				oneOf([]federation.LinkStatus{federation.LinkDegraded, federation.Down})),
			"cause": doc("Cause, if it is known"),
			"from":  doc("Start of the failure. It is missing if the failure began before the period"),
			"to":    doc("End of the failure. It is missing if the failure lasted beyond the period"),
		},
	}
}
