package gateway

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (g *gateway) registerIndicatorImport(api huma.API) {
	op := operation(http.MethodPost, indicatorsPath+"/import", "import-indicators", tagIndicators, "Import a list",
		"Replaces the indicators of a list with its current values: adds the new values, extends the known ones "+
			"and withdraws the missing ones. An indicator stays while a person or another list has it. If a value "+
			"is not valid, nothing changes. A long list needs several requests: while more is true, send the same "+
			"request again with skip set to next.", http.StatusConflict)
	registerBody(api, op,
		func(ctx context.Context, in *body[ask.IndicatorImport]) (*answer[ask.IndicatorsImported], error) {
			setCallDeadline(ctx, time.Now().Add(ask.ImportTimeout))
			if !in.Value.DryRun {
				return reply(call(ctx, g, ask.ImportIndicators, in.Value))
			}
			result, err := call(ctx, g, indicatorimport.Preview, in.Value)
			if result.Preview != nil && !seesRestricted(ctx) { // these values are not from the request
				result.Preview.Withdrawn = nil
			}
			return reply(result, err)
		}, map[string]*huma.Example{
			"short": {Summary: "A list with two values", Value: ask.IndicatorImport{
				List: "blocked", Items: []ask.IndicatorInput{{Value: "203.0.113.7"}, {Value: "evil.example"}},
			}},
			"long": {Summary: "A list that was uploaded with POST /api/v1/files", Value: ask.IndicatorImport{
				List: "blocked", SHA256: exampleSHA256,
			}},
		})
}

// indicatorImportDocs documents the request of an import.
func indicatorImportDocs() schemaDocs {
	return schemaDocs{
		"list":  doc("Name of the list", length(1, federation.MaxIndicatorList)),
		"items": doc("All values of the list. For a longer list, use sha256", maxItems(ask.MaxIndicators)),
		"sha256": doc("SHA-256 of an uploaded file with up to 150,000 items, one JSON object per line. The file may "+
			"be compressed with gzip", pattern("^[0-9a-f]{64}$")),
		"empty":            doc("Set this instead of items and sha256 if all values of the list have ended"),
		"keep":             doc("Values that are not withdrawn although they are missing in the list", maxItems(ask.MaxIndicators)),
		"until":            doc("End for the values that have none of their own"),
		"tlp":              doc("Label for the values that have none of their own", oneOf(federation.TLPs())),
		"share_restricted": doc("Also import the values that occur here only in alerts that must not leave the site"),
		"confirm": doc("Permit an import that withdraws at least 10 values and more than half of the list. Otherwise " +
			"the response has the status 409"),
		"private": doc("Put private and reserved addresses into block lists too, and import whole ranges such as 10.0.0.0/8"),
		"dry_run": doc("Change nothing, and return what the import would change"),
		"skip":    doc("To continue an import, the value of next in the previous response", atLeast(0)),
	}
}

// indicatorsImportedDocs documents the response of an import.
func indicatorsImportedDocs() schemaDocs {
	return schemaDocs{
		"values":     doc("Number of distinct values in the list", atLeast(0)),
		"added":      doc("Number of indicators that this request has added, changed or extended", atLeast(0)),
		"withdrawn":  doc("Number of indicators that this request has withdrawn", atLeast(0)),
		"restricted": doc("Number of values that this request did not add; see share_restricted", atLeast(0)),
		"excluded":   doc("Number of values that this request did not add, because a person has withdrawn them", atLeast(0)),
		"private":    doc("Number of whole private and reserved ranges that were left out", atLeast(0)),
		"watch_only": doc("Number of values that stay out of block lists until they are confirmed", atLeast(0)),
		"left_out":   doc("The values that stay out of the block lists of this site, by their risk"),
		"preview":    doc("The changes of a dry run"),
		"more":       doc("Whether the import needs another request"),
		"next":       doc("Value of skip for the next request", atLeast(0)),
	}
}

// importPreviewDocs documents the changes of a dry run.
func importPreviewDocs() schemaDocs {
	return schemaDocs{
		"added":         doc("The first 100 values that the import would add, change or extend"),
		"withdrawn":     doc("The first 100 values that the import would withdraw. Needs the scope alerts:read"),
		"needs_confirm": doc("Whether the import would fail without confirm"),
	}
}
