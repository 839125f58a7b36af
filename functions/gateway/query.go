package gateway

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func queryParam() *huma.Param {
	return &huma.Param{
		Name: "query", In: "query",
		Description: `Terms that must all hold, e.g. severity:>=high asset:10.9.0.0/16 -status:resolved "pass the hash"`,
		Schema:      textOf(query.MaxLength),
	}
}

// listMatching answers a request for a list of alerts that has the parameter query or owner.
func (g *gateway) listMatching(ctx context.Context, text string, f ask.AlertFilter,
	isQuick bool) (ask.List[federation.Alert], error) {
	var wrong fault.Fields
	if !f.Changed.IsZero() {
		wrong.Add("updated_since", f.Changed.String(), "only the filters severity, status, tlp and source together with it")
	}
	if f.Skip > 0 {
		wrong.Add("skip", strconv.Itoa(f.Skip), "after with the next of the previous page, together with query or owner")
	}
	r := ask.QueryRequest{Query: text, Me: readerName(ctx), Sort: f.Sort, After: f.After, Limit: f.Limit, Quick: isQuick}
	if err := cmp.Or(wrong.Err("invalid parameters"), r.Validate()); err != nil {
		return ask.List[federation.Alert]{}, err
	}
	page, err := call(ctx, g, ask.QueryAlerts, r)
	return ask.List[federation.Alert]{
		Items: page.Items, Total: page.Total, More: page.More, Limit: f.Limit, Next: page.Next.String(),
		SearchedTo: page.SearchedTo, Indexing: page.Indexing, Uncounted: page.Uncounted, Hints: page.Hints,
	}, err
}

func (g *gateway) registerQueries(api huma.API) {
	groups := operation(http.MethodGet, alertsPath+"/groups", "group-alerts", tagAlerts, "Count alerts by a field",
		"Counts all alerts that match the query by the values of one field. The groups with the highest severity come "+
			"first, and among them the largest. An alert counts for each of its assets, IOCs and techniques.")
	type groupsInput struct {
		filter  query.Filter
		request ask.GroupRequest
	}
	registerTyped(api, groups, func(in *groupsInput) []binding {
		by := inQuery("by", "The field", &huma.Schema{Type: huma.TypeString, Enum: enumOf(ask.GroupFields())})
		by.Required = true
		return append(filterBindings(&in.filter), bind(&in.request.By, by), bindNumber(&in.request.Limit, pageParams()[1]))
	}, func(ctx context.Context, in groupsInput) (*answer[federation.AlertGroups], error) {
		r := in.request
		r.Query, r.Me = in.filter.String(), readerName(ctx)
		if err := cmp.Or(in.filter.List().Validate(), r.Validate()); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, ask.GroupAlerts, r))
	})

	change := operation(http.MethodPost, alertsPath+"/status", "change-matching-alerts",
		tagAlerts, "Change the status of matching alerts",
		"Changes the status of the alerts that match the query, up to 500 per request. While the response has next, send "+
			"the same request again with after set to it.", http.StatusConflict)
	forwardBody(g, api, change, ask.UpdateMatching, map[string]*huma.Example{
		"scanner": {Summary: "Close the alerts about a scanner", Value: ask.MatchingUpdate{
			Query: "status:open ioc:192.0.2.0/28", Status: federation.FalsePositive, Reason: "our own scanner",
		}},
	})

	related := operation(http.MethodGet, alertsPath+"/{id}/related", "list-related-alerts", tagAlerts,
		"List related alerts and cases", "Returns the other alerts at this site that match the first ten IOCs and assets "+
			"of an alert, their verdicts, and the cases that contain them.", http.StatusNotFound)
	forward(g, api, related, ask.RelatedAlerts, alertInPath)
}

// Descriptions of the fields that say why a total is a lower limit.
const (
	searchedToDoc = "Present if the site has stopped a query at its limit of time: it has searched the alerts up to " +
		"this time of receipt"
	indexingDoc = "Present while the site indexes the alerts from before its upgrade. In these, it finds only equal values"
)

const hintsDoc = "Present if a query was probably meant differently: advice for the person who wrote it"

// queryDocs documents the schemas of queries.
func queryDocs() map[string]schemaDocs {
	severity := doc("Severity", oneOf(federation.Severities()))
	return map[string]schemaDocs{
		"AlertGroups": {
			"items": doc("The first groups", maxItems(ask.MaxLimit)), "groups": doc("Number of all groups"),
			"total": doc("Number of matching alerts"), "more": doc("Present if further alerts may match"),
			"searched_to": doc(searchedToDoc), "indexing": doc(indexingDoc), "hints": doc(hintsDoc),
			"too_many_indicators": doc("Present if is:watched stands for only the newest 1,000 matching indicators"),
		},
		"AlertGroup": {
			"value": doc("The value of the field"), "alerts": doc("Number of matching alerts with the value"),
			"severity": doc("Their highest severity", oneOf(federation.Severities())),
		},
		"MatchingUpdate": {
			"seen": doc("The worst that you have seen of the alerts. Without it, a closure lists those under failed whose " +
				"severity has risen since somebody at this site last worked on them"),
			"query":     doc("Terms that select the alerts", length(1, query.MaxLength)),
			"status":    doc("The new status", oneOf(federation.AlertStatuses())),
			"reason":    doc("Reason, for the timelines", length(0, federation.MaxReason)),
			"duplicate": doc("Closes the alerts as duplicates. It needs the status resolved"),
			"seen_at":   doc("Alerts that have arrived or changed after this time keep their status"),
			"after":     doc("Continues a change: the next of the previous response", length(0, federation.MaxAlertID+20)),
		},
		"MatchingUpdated": {
			"unchanged": doc("Number of alerts that had the status already", atLeast(0)),
			"changed":   doc("Number of alerts that this request has changed"),
			"failed":    doc("The alerts that could not be changed"),
			"next":      doc("Present if the change is not complete"),
		},
		"AlertUpdated": {"id": doc("ID of the alert"), "problem": doc("Why it was not changed"),
			"worse": doc("How the alert has become worse, if that is why it was not closed")},
		"Related": {
			"values":   doc("The IOCs and assets that were looked up"),
			"skipped":  doc("Number of further IOCs and assets of the alert"),
			"alerts":   doc("The five most severe related alerts, followed by up to five further ones that are closed"),
			"unlisted": doc("Number of the remaining related alerts by severity. They are lower limits if a value has more"),
			"cases":    doc("Up to ten cases that contain a related alert, open ones first"),
		},
		"RelatedValue": {
			"kind": doc("Type of the IOC, or asset"), "value": doc("The value in the alert"),
			"alerts":   doc("Number of other alerts that match it"),
			"more":     doc("Present if only the newest alerts were counted"),
			"resolved": doc("How many of them are resolved"), "false_positive": doc("How many of them are false positives"),
		},
		"RelatedAlert": {
			"id": doc("ID at this site"), "title": doc("Title"), "severity": severity,
			"status": doc("Status at this site", oneOf(federation.AlertStatuses())), "created_at": doc("When it was stored"),
			"matched": doc("Its value that matches"), "person": doc("Who has closed it"), "reason": doc("Why it was closed"),
			"last_seen_at": doc("Time of its last record"), "site_id": doc("The site that raised it"),
			"site_name":        doc("Name of that site, if it is another one"),
			"closed_at_origin": doc("Present if its origin has closed or retracted it, and this site has not closed it"),
		},
		"RelatedCase": {"id": doc("ID of the case"), "title": doc("Title"), "closed": doc("Whether the case is closed")},
		"SightedIndicator": {
			"type": doc("Type of the indicator"), "value": doc("Value of the indicator"), "reason": doc("Why it was added"),
			"list": doc("The import that maintains it"), "added_by": doc("The site that added it"),
			"tlp":     doc("The strictest label of the indicator and of the matching alerts", oneOf(federation.TLPs())),
			"site_id": doc("The site whose alerts match"), "state": doc("complete, or partial if further alerts may match"),
			"alerts": doc("Number of matching alerts"), "not_shared": doc("Number of those that a peer does not share, or null"),
			"first_at": doc("Time of the first record, or null"), "last_at": doc("Time of the last record, or null"),
		},
	}
}

// readerName returns the name for which owner:me stands. Unlike [access.PersonOf], it needs no audit record, which a
// request that only reads does not have.
func readerName(ctx context.Context) string {
	principal, _ := access.PrincipalOf(ctx)
	return principal.Person().Name
}
