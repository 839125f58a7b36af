package gateway

import (
	"context"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const indicatorsPath = "/api/v1/indicators"

func (g *gateway) registerIndicators(api huma.API) {
	op := operation(http.MethodGet, indicatorsPath, "list-indicators", tagIndicators, "List indicators",
		"Returns the values for which all sites watch, those with the newest sightings first. A site reports its sightings to "+
			"the site that added the indicator, so the indicators of other sites have only the sightings of this site.")
	op.Parameters = append(pageParams(),
		inQuery("q", "Part of the value, of the reason or of the name of the list", textOf(federation.MaxIOCValue)),
		inQuery("list", "Name of the import that maintains the indicators", textOf(federation.MaxIndicatorList)),
		inQuery("listed_in", "Like list, but with the values of the import that a person or another list maintains",
			textOf(federation.MaxIndicatorList)),
		&huma.Param{
			Name: "state", In: "query", Description: "active; ended: withdrawn or past their end date, for 30 days; or all",
			Schema: &huma.Schema{
				Type: huma.TypeString, Enum: enumOf(federation.IndicatorStates()), Default: federation.IndicatorsActive,
			},
		},
		&huma.Param{
			Name: "type", In: "query", Description: "Types of the indicators, separated by commas",
			Schema: &huma.Schema{
				Type: huma.TypeArray, Items: &huma.Schema{Type: huma.TypeString, Enum: enumOf(federation.IndicatorTypes())},
			},
			Explode: new(false),
		},
		inQuery("site", "The site that added the indicators; local: this site", textOf(63)),
		&huma.Param{
			Name: "after", In: "query",
			Description: "Return the indicators that arrived or changed after this time, oldest first. To read " +
				"all, begin with 1970-01-01T00:00:00Z and continue with the added_at of the last one while more is true",
			Schema: &huma.Schema{Type: huma.TypeString, Format: "date-time"},
		})
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[federation.Indicator]], error) {
		q := federation.IndicatorQuery{
			Page: in.page(), Text: in.text("q"), List: in.text("list"), State: federation.IndicatorState(in.text("state")),
			Site: federation.SiteID(in.text("site")),
		}
		if list := in.text("listed_in"); list != "" {
			q.List, q.WithShared = list, true
		}
		if in.text("type") != "" {
			q.Types = strings.Split(in.text("type"), ",")
		}
		if in.text("after") != "" {
			q.After = new(in.time("after"))
		}
		return replyList(callValid(ctx, g, ask.ListIndicators, q))
	})

	op = operation(http.MethodPost, indicatorsPath, "add-indicators", tagIndicators, "Add indicators",
		"All sites search their stored and their new alerts for these values until the end date, and report what they find. "+
			"Without an end date, that is 30 days for an IP address, 365 days for a hash and 90 days for other types.",
		http.StatusConflict)
	op.DefaultStatus = http.StatusCreated
	forwardBody(g, api, op, ask.AddIndicators, map[string]*huma.Example{
		"advisory": {Summary: "Two values of an advisory", Value: ask.NewIndicators{
			Items: []ask.IndicatorInput{{Value: "203.0.113.7"}, {Value: "hxxp://evil[.]example/a"}}, Reason: "advisory 2026-41",
		}},
	})

	op = operation(http.MethodPost, indicatorsPath+"/withdraw", "withdraw-indicators", tagIndicators,
		"Withdraw indicators",
		"Withdraws indicators that this site added. No site watches for them any more. With site_id, ends "+
			"indicators of a peer at this site only.")
	forwardBody(g, api, op, ask.WithdrawIndicators, map[string]*huma.Example{
		"one": {
			Summary: "Withdraw one value", Value: ask.WithdrawnIndicators{Items: []ask.IndicatorInput{{Value: "203.0.113.7"}}},
		},
	})
	g.registerIndicatorImport(api)
}

const tagIndicators = "Indicators"

// indicatorDocs documents the schemas of indicators.
func indicatorDocs() map[string]schemaDocs {
	const until = "When sites stop watching for the value"
	const risks = "large_network, resolver, essential, public_suffix, harmless_file, private, " +
		"own (in INGEST_HOME) or allowed (in an allow list)"
	value := doc("The value. It may be defanged", length(1, federation.MaxIOCValue))
	reason := doc("Why sites watch for the value", length(0, federation.MaxIndicatorReason))
	tlp := doc("Label. With amber+strict or red, the indicator stays at this site", oneOf(federation.TLPs()))
	kind := doc("Type of an IOC, technique or asset. Without it, the type is inferred", oneOf(federation.IndicatorTypes()))
	return map[string]schemaDocs{
		"Indicator": {
			"stix_id": doc("ID of the indicator in TAXII, and for an erasure", length(0, 64)),
			"site_id": siteIDDoc(), "type": doc("Type of an IOC, technique or asset", length(1, 40)),
			"value":  doc("The value in the form in which alerts contain it", length(1, federation.MaxIOCValue)),
			"reason": reason, "tlp": tlp, "until": doc(until),
			"list": doc("Name of the import that maintains the indicator. It is missing if a person added it",
				length(1, federation.MaxIndicatorList)),
			"person":     doc("Who added it", length(0, ask.MaxOwner)),
			"verified":   doc("Whether this person had signed in"),
			"withdrawn":  doc("Whether its site has withdrawn the indicator"),
			"created_at": doc("When the indicator was added, by the clock of its site"),
			"updated_at": doc("When the indicator was last changed or withdrawn, by the clock of its site"),
			"added_at":   doc("When the last change arrived at this site. No two indicators have the same time"),
			"allow_list": doc("Allow list of the policy that contains the value; this site does not search for it. It is missing if there is none",
				length(1, federation.MaxPolicyPath)),
			"watch_only": doc("Set if the indicator lacks a confirmation for block lists. To give it, add the value with confirm"),
			"confirmed":  doc("The risk that a person at its site has confirmed for block lists", length(1, 40)),
			"left_out":   doc("Why the block lists of this site lack the value, or a part of its network: "+risks, length(1, 40)),
			"sightings":  doc("The sites that have reported alerts with the value"),
		},
		"ListIndicator": listDocs("The indicators of this page"),
		"Sighting": {
			"site_id": siteIDDoc(),
			"state": doc("complete, or partial if only the newest 1,000 alerts were counted",
				oneOf(federation.SearchStates())),
			"alerts":     doc("Number of alerts with the value", upTo(federation.MaxFound)),
			"not_shared": doc("Number of further alerts that the site does not share with this one; null if unknown"),
			"first_at":   doc("When the first of the alerts was seen, or null"),
			"last_at":    doc("When the last of the alerts was seen, or null"),
		},
		"NewIndicators": {
			"items": doc("The values", maxItems(ask.MaxIndicators)),
			"reason": doc("Why sites watch for the values that have no reason of their own",
				length(0, federation.MaxIndicatorReason)),
			"until": doc(until), "tlp": tlp,
			"list": doc(
				"Name of the import that maintains the indicators. It changes none that a person or another import maintains",
				length(0, federation.MaxIndicatorList)),
			"unconfirm": doc("End the confirmation for block lists, also if confirm is set. The sites keep watching"),
			"confirm": doc("Put values with a risk, such as essential services and very large networks, into " +
				"block lists too; with list, only private addresses. Also add values that occur here only " +
				"in alerts that must not leave this site; otherwise the response to them has the status 409"),
		},
		"IndicatorImport": indicatorImportDocs(), "IndicatorsImported": indicatorsImportedDocs(),
		"ImportPreview": importPreviewDocs(),
		"IndicatorInput": {
			"value": value, "type": kind, "reason": reason, "until": doc(until), "tlp": tlp,
			"in_large_range": doc("The network is a part of a very large range, and stays out of block lists unless confirmed"),
		},
		"IndicatorsAdded": {
			"added":      doc("Number of new or changed indicators", atLeast(0)),
			"unchanged":  doc("Number of indicators that were active already, or that another import maintains", atLeast(0)),
			"watch_only": doc("Number of values that stay out of block lists until they are confirmed", atLeast(0)),
			"left_out":   doc("The values that stay out of the block lists of this site, by their risk"),
		},
		"LeftOutValues": {
			"risk": doc("Why they are left out: "+risks+". An import does not add values with private_range",
				length(1, 40)),
			"count":      doc("Number of values", atLeast(1)),
			"values":     doc("The first 20 values"),
			"blocked_at": doc("Never present"),
		},
		"WithdrawnIndicators": {
			"items":   doc("The indicators. Only their types and values count", maxItems(ask.MaxIndicators)),
			"site_id": doc("The site that has added them. Default: this site", pattern(siteIDForm)),
		},
		"IndicatorsWithdrawn": {
			"withdrawn": doc("Number of withdrawn indicators", atLeast(0)),
			"missing":   doc("Values that are no active indicators of this site, or of the one in site_id"),
		},
	}
}
