package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (g *gateway) registerSearch(api huma.API) {
	op := operation(http.MethodGet, "/api/v1/search", "search-sites", tagAlerts, "Search the sites for a value",
		"Returns the alerts that have a matching IOC, technique or asset, with one item per site. Each site "+
			"searches the alerts that it raised and returns those that it shares with this site. An item whose state is not "+
			"complete or partial counts only the alerts that the site had shared before. A search of other "+
			"sites tells them the value, and they record who searched for it.",
		http.StatusNotFound, http.StatusConflict)
	registerTyped(api, op, searchBindings, func(ctx context.Context, in searchInput) (*answer[ask.SearchResult], error) {
		q := in.SearchQuery
		q.Confirmed = in.confirm == "true"
		if p, ok := access.PrincipalOf(ctx); ok {
			q.Principal, q.From = p, audittrail.AddressOf(ctx)
		}
		return reply(callValid(ctx, g, ask.FindValue, q))
	})
}

type searchInput struct {
	ask.SearchQuery
	confirm string
}

func searchBindings(in *searchInput) []binding {
	value := inQuery("value", "The value, or a network. It may be defanged, and upper and lower case are equal",
		textOf(federation.MaxIOCValue))
	value.Required = true
	return []binding{
		bind(&in.Value, value),
		bind(&in.Match, inQuery("match", "wide also finds subdomains, URLs on a host, the addresses of a network and so "+
			"on; exact finds only equal values",
			&huma.Schema{Type: huma.TypeString, Enum: enumOf(matchModes), Default: string(federation.MatchWide)})),
		bind(&in.Site, inQuery("site", "The site to search, or * for all sites. Default: this site only", textOf(63))),
		bind(&in.Skip, inQuery("skip", "IDs of peers that are not asked, separated by commas. In a series of searches, "+
			"name those that did not answer. Their items have the state not_searched", textOf(64*ask.MaxLimit))),
		bindTime(&in.Since, "since", "Ignore alerts without a record since this time"),
		bind(&in.confirm, inQuery("confirm", "With true, other sites are searched even if the value occurs here only "+
			"in alerts that must not leave this site, or in such a case. Otherwise the response has the status 409",
			&huma.Schema{Type: huma.TypeString, Enum: []any{"true", "false"}})),
	}
}

var matchModes = []federation.MatchMode{federation.MatchWide, federation.MatchExact}

// searchDocs documents the schemas of a search.
func searchDocs() map[string]schemaDocs {
	return map[string]schemaDocs{
		"SearchResult": {
			"type": doc("Type of the value as an IOC. It is missing for techniques and for assets that are no IOCs",
				oneOf(federation.IOCTypes())),
			"value": doc("The value in the form in which alerts contain it", length(1, federation.MaxIOCValue)),
			"items": doc("One result per site, this one first"),
			"cases": doc("The cases of this site with the value, of any age. It is missing if this site was not searched"),
		},
		"Found": {
			"site_id":  siteIDDoc(),
			"match":    doc("How the site has compared values", oneOf(matchModes)),
			"indexing": doc(indexingDoc),
			"state": doc("complete; partial: only the newest 1,000 alerts were counted, or the site is indexing; "+
				"exact_only: not used; not_searched: the site does not share "+
				"IOCs of this type, or holds its alerts; timeout: no answer within 3 seconds; unreachable: no connection; "+
				"unsupported: the site runs an older version, or its function search is stopped",
				oneOf(federation.SearchStates())),
			"exact_only": doc("Never present"),
			"on_hold":    doc("Present if the site has not searched because it holds its alerts"),
			"alerts":     doc("Number of matching alerts", upTo(federation.MaxFound)),
			"not_shared": doc("Number of matching alerts that are not severe enough for the gate of the site; null if " +
				"the site does not report it"),
			"excludes_sensors": doc("Present if the gate of the site excludes sensors, whose alerts are never counted"),
			"first_at":         doc("When the first of the alerts was stored, or null"),
			"last_at":          doc("When the last of the alerts was stored, or null"),
			"newest":           doc("The newest alerts", maxItems(federation.MaxNewestFound)),
			"since":            doc("When the last heartbeat of an unreachable site arrived"),
		},
		"FoundAlert": {
			"id": doc("ID at the site that raised the alert", length(1, federation.MaxAlertID)),
			"local_id": doc("ID at this site. It is missing if the alert has not arrived yet",
				length(1, federation.MaxAlertID)),
			"matched":    doc("The value in the alert that matches"),
			"muted":      doc("Present if a mute rule hides the alert at the site that raised it"),
			"title":      doc("Title", length(1, federation.MaxTitle)),
			"severity":   doc("Severity", oneOf(federation.Severities())),
			"status":     doc("Status at the site that raised the alert", oneOf(federation.AlertStatuses())),
			"created_at": doc("When the alert was stored at the site that raised it"),
		},
	}
}
