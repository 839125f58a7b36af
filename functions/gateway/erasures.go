package gateway

import (
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const erasuresPath = "/api/v1/erasures"

func (g *gateway) registerErasures(api huma.API) {
	op := operation(http.MethodPost, erasuresPath, "erase", tagAlerts,
		"Erase a note, a file, a raw log, an alert or an indicator",
		"Removes the content at every site that may have it. This cannot be undone. The author of an entry, the origin of "+
			"an alert and the owner of a case may do so; other sites can erase their own copy. A second request returns the "+
			"same erasure. "+federation.ErasureLimits, http.StatusNotFound, http.StatusConflict)
	op.DefaultStatus = http.StatusCreated
	forwardBody(g, api, op, ask.Erase,
		map[string]*huma.Example{"raw_log": {Summary: "Erase the raw log of an alert", Value: ask.NewErasure{
			Target: federation.EraseRawLog, ID: "0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f", Reason: "it contains a password",
		}}})

	op = operation(http.MethodGet, erasuresPath+"/{id}", "get-erasure", tagAlerts, "Show the state of an erasure",
		"Returns which sites have confirmed an erasure that was ordered at this site.", http.StatusNotFound)
	forward(g, api, op, ask.GetErasure, func(r *ask.ErasureID) []binding {
		return []binding{bind(&r.ID, inPath("id", "ID of the erasure", &huma.Schema{Type: huma.TypeString}))}
	})
}

// erasureDocs documents the schemas of erasures.
func erasureDocs() map[string]schemaDocs {
	target := doc("entry for a note, a file or the copy of an alert in a case; raw_log; alert; or indicator",
		oneOf(federation.ErasureTargets()))
	reason := doc("Why the content is erased. Every site that gets the erasure sees it", length(1, federation.MaxReason))
	return map[string]schemaDocs{
		"NewErasure": {
			"target": target, "reason": reason,
			"id": doc("ID of the entry or of the alert at this site, or stix_id of the indicator",
				length(1, federation.MaxAlertID)),
			"this_site_only": doc("Erase only the copy of this site"),
		},
		"Erasure": {
			"id": doc("ID of the erasure, and of its entry in the timeline", length(36, 36)), "target": target,
			"about":   doc("The alert (alert/SITE/ID), the case (case/ID) or the indicators (indicators/SITE)", length(0, 200)),
			"reason":  reason,
			"person":  doc("Who ordered the erasure", length(0, ask.MaxOwner)),
			"at":      doc("When it was ordered"),
			"sites":   doc("The sites that may have the content, this site first"),
			"warning": doc("Which of the content remains", length(0, 10_000)),
		},
		"SiteErasure": {
			"site_id": siteIDDoc(), "at": doc("When the site answered"),
			"remains": doc("Files of the site that can still contain the content: postgresql or large_sqlite"),
			"state": doc("An unreachable site erases the content when it returns, and one that is too_old after its upgrade",
				oneOf(federation.ErasureStates())),
		},
	}
}
