package gateway

import (
	"context"
	"net/http"
	"path"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	policyPath     = "/api/v1/policy"
	policyFilePath = policyPath + "/files/{path}"
)

func (g *gateway) registerPolicy(api huma.API) {
	op := operation(http.MethodGet, policyPath, "get-policy", tagMesh, "Show the policy",
		"Returns the policy that this site applies, and which policy each other site has reported.")
	forwardEmpty(g, api, op, ask.PolicyStatus)

	const upload = " First send the files with POST /api/v1/files. Their paths are those in the directory of the policy. Files that " +
		"policy.yaml does not name are ignored."
	examples := map[string]*huma.Example{"rules": {Summary: "A policy without further files", Value: ask.PolicyFiles{
		Files: []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: exampleSHA256, Size: 4}},
	}}}
	op = operation(http.MethodPost, policyPath+"/try", "try-policy", tagMesh, "Try a policy",
		"Returns what a policy would do with the last 10,000 alerts of each site. It changes nothing. Only the publisher can try a "+
			"policy."+upload, http.StatusConflict)
	forwardBody(g, api, op, ask.TryPolicy, examples)

	op = operation(http.MethodPost, policyPath, "publish-policy", tagMesh, "Publish a policy",
		"Publishes a policy. All sites whose publisher is this site then apply it. It gets a new number, also if the same policy was "+
			"published before."+upload, http.StatusConflict)
	forwardBody(g, api, op, ask.PublishPolicy, examples)
	g.registerPolicyFile(api)
}

func (g *gateway) registerPolicyFile(api huma.API) {
	op := operation(http.MethodGet, policyFilePath, "download-policy-file", tagMesh, "Download a file of the policy",
		"Returns a file of the policy that this site applies, for example the rules of a sensor. In the path, write / as %2F.",
		http.StatusNotFound)
	op.Parameters = []*huma.Param{
		inPath("path", "Path of the file in the directory of the policy", textOf(federation.MaxPolicyPath)),
	}
	op.Responses = fileResponse()
	huma.Register(api, op, func(ctx context.Context, in *rawInput) (*huma.StreamResponse, error) {
		q := ask.PolicyPath{Path: in.text("path")}
		named, err := callValid(ctx, g, ask.PolicyFile, q)
		if err != nil {
			return nil, err
		}
		r, _ := humago.Unwrap(in.http)
		file, err := filetransfer.Open(r.Context(), g.bus, named.SHA256)
		if err != nil {
			return nil, err
		}
		return g.download(file, path.Base(named.Path)), nil
	})
}

// policyDocs documents the schemas of policies.
func policyDocs() map[string]schemaDocs {
	number := doc("Number of the policy", atLeast(1))
	digest := doc("SHA-256 of the paths and contents of all files", length(0, 64))
	publisher := doc("The site whose policies the site applies; empty or absent: none", length(0, 63))
	pattern := schemaDocs{
		"source": doc("Source of the alerts", length(0, federation.MaxSource)),
		"title":  doc("Title of the alerts", length(0, federation.MaxTitle)),
		"asset":  doc("An affected asset of the alerts", length(0, federation.MaxAsset)),
		"ioc":    doc("An IOC of the alerts", length(0, federation.MaxIOCValue)),
		"set":    doc("Severity that the alerts get", oneOf(federation.Severities())),
	}
	effect := func(description string) schemaOption { return doc(description, atLeast(0)) }
	return map[string]schemaDocs{
		"SeverityRule": pattern,
		"Policy": {
			"name":         doc("Name of the policy", length(1, federation.MaxPolicyName)),
			"gate":         doc("Which alerts may leave a site, in addition to its own gates"),
			"severity":     doc("Rules that set the severity of new alerts; the first that matches decides"),
			"mute":         doc("Rules that hide alerts"),
			"allow_lists":  doc("Files with values that no site searches although they are indicators"),
			"sensor_files": doc("Files for the sensors of each site"),
		},
		"PolicyFile": {
			"path":   doc("Path in the directory of the policy or release", length(1, federation.MaxPolicyPath)),
			"sha256": sha256Doc(), "size": doc("Size in bytes", upTo(federation.MaxFile)),
		},
		"PolicyFiles": {
			"files": doc("The files of the policy. One of them is policy.yaml", maxItems(federation.MaxPolicyFiles)),
		},
		"PolicyOverview": {
			"site_id": thisSiteDoc(), "publisher": publisher, "policy": doc("The policy in force at this site, or null"),
			"warnings": doc("At the publisher, the sources in the policy that match no known sensor"),
			"problem":  doc("Why the newest policy is not in force; absent if it is"),
			"sites":    doc("The policies of all known sites, this one first"),
		},
		"PolicyInForce": {
			"number": number, "sha256": digest,
			"person":       doc("Who published the policy; empty if unknown", length(0, ask.MaxOwner)),
			"verified":     doc("Whether this person had signed in"),
			"published_at": doc("When it was published, by the clock of the publisher"),
			"applied_at":   doc("When this site applied it"), "rules": doc("The content of policy.yaml"),
			"files":    doc("All files of the policy"),
			"replaces": doc("Number of the policy before; absent if this site does not have it", atLeast(1)),
			"changes":  doc("Differences from the policy before, or all rules if this site does not have it"),
		},
		"SitePolicy": {
			"mute_limits": doc("Whether the site knows max_severity in mute rules"),
			"site_id":     siteIDDoc(), "site_name": doc("Display name of the site"), "publisher": publisher,
			"number":   doc("Number of the policy that the site applies; absent: none", atLeast(0)),
			"sha256":   doc("Start of the SHA-256 of the policy", length(0, 64)),
			"stricter": doc("Whether the site's own gates reject alerts or remove IOCs that the policy permits"),
			"pending": doc(
				"Whether the site cannot apply the newest policy; its own field problem and its log say why"),
			"unsupported":       doc("Whether the version of the site is too old for policies"),
			"unreachable_since": doc("When the last heartbeat of an offline site arrived"),
		},
		"TriedPolicy": {
			"number":   doc("Number that the policy gets if it is published now", atLeast(1)),
			"rules":    doc("The content of policy.yaml"),
			"warnings": doc("The sources in the rules that match no sensor that this site knows"),
			"replaces": doc("Number of the policy in force; absent: none", atLeast(1)),
			"changes":  doc("Differences from the policy in force"),
			"sites":    doc("The effect at each known site, this one first"),
			"files":    doc("Those of the files that belong to the policy"),
		},
		"PolicyChange": {
			"part": doc("Field of policy.yaml", length(1, 40)), "text": doc("The rule or the file"),
			"removed": doc("Whether the policy no longer contains it"),
		},
		"TriedSite": {
			"site_id": siteIDDoc(), "site_name": doc("Display name of the site"), "publisher": publisher,
			"state": doc("complete; unreachable; timeout; unsupported: the version of the site is too old; other_publisher: the site applies the "+
				"policies of another site. Without complete, all numbers are 0", oneOf([]federation.SearchState{
				federation.SearchComplete, federation.SearchUnreachable, federation.SearchTimeout,
				federation.SearchUnsupported, ask.OtherPublisher,
			})),
			"unreachable_since": doc("When the last heartbeat of an unreachable site arrived"),
			"alerts":            effect("Number of alerts that the site has examined"),
			"shared_today":      effect("Those that the present rules share with at least one peer"),
			"with_policy":       effect("Those that would be shared with at least one peer"),
			"not_allowed":       effect("Those that the policy would share, but not the settings of the site"),
			"muted":             effect("Those that the mute rules of the policy would hide"),
			"other_severity":    effect("Those that would have another severity"),
		},
	}
}
