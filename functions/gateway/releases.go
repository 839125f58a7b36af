package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The bodies of requests about releases. The name in the path completes them, as it does for [functionDefinition].
type (
	newRelease      struct{ ask.NewRelease }
	releaseTarget   struct{ ask.ReleaseTarget }
	releaseApproval struct{ ask.ReleaseApproval }
)

func (newRelease) Validate() error      { return nil }
func (releaseTarget) Validate() error   { return nil }
func (releaseApproval) Validate() error { return nil }

// registerPublisher registers the operations of the site that releases a function.
func (g *gateway) registerPublisher(api huma.API) {
	op := functionOperation(http.MethodGet, "/releases", "get-function-releases", "Show the releases of an own function",
		"Returns the version and the state at each site to which this site has released the function, and at this site if "+
			"it takes releases of it.", http.StatusNotFound)
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.ReleaseOverview], error) {
		return reply(callValid(ctx, g, ask.ReleaseStatus, ask.FunctionName{Name: in.text("name")}))
	})

	op = functionOperation(http.MethodPost, "/releases", "release-function", "Release an own function",
		"Releases files that were uploaded to this site. Only the sites in to get them. The response does not wait for "+
			"the sites.", http.StatusConflict)
	registerBody(api, op, func(ctx context.Context, in *body[newRelease]) (*answer[ask.ReleaseOverview], error) {
		r := in.Value.NewRelease
		if err := completeRequest(in.params, &r.Name, &r); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, ask.ReleaseFunction, r))
	}, map[string]*huma.Example{"all": {Summary: "Release one program to all sites", Value: map[string]any{
		"to":    []federation.SiteID{ask.EverySite},
		"files": []federation.PolicyFile{{Path: federation.ReleaseProgram, SHA256: exampleSHA256, Size: 4}},
	}}})

	g.registerDecision(api, ask.RollBackFunction, functionOperation(http.MethodPost, "/rollback", "roll-back-function",
		"Roll back an own function", "Returns each site to the release that it had before. Without to, these are the sites "+
			"that have the version which was released last.", http.StatusNotFound, http.StatusConflict))
	g.registerDecision(api, ask.WithdrawFunction, functionOperation(http.MethodPost, "/withdraw", "withdraw-function",
		"Withdraw an own function", "Stops the release at sites. They keep the definition, and its events wait.",
		http.StatusNotFound))
}

func (g *gateway) registerDecision(api huma.API, e ask.Endpoint[ask.ReleaseTarget, ask.ReleaseOverview],
	op huma.Operation) {
	registerBody(api, op, func(ctx context.Context, in *body[releaseTarget]) (*answer[ask.ReleaseOverview], error) {
		t := in.Value.ReleaseTarget
		if err := completeRequest(in.params, &t.Name, &t); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, e, t))
	}, map[string]*huma.Example{"one": {Summary: "At one site", Value: map[string]any{"to": []string{"site-b"}}}})
}

// registerApproval registers the operations of a site that takes releases.
func (g *gateway) registerApproval(api huma.API) {
	op := functionOperation(http.MethodGet, "/approval", "review-function-release", "Review a release",
		"Compares the newest release of the function with the one that this site has accepted.",
		http.StatusNotFound, http.StatusConflict)
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.ReleaseReview], error) {
		return reply(callValid(ctx, g, ask.ReviewRelease, ask.FunctionName{Name: in.text("name")}))
	})

	op = functionOperation(http.MethodPost, "/approval", "approve-function-release", "Approve a release",
		"Lets the runners of this site switch to the newest release. The status is 409 if this has another digest.",
		http.StatusNotFound, http.StatusConflict)
	registerBody(api, op,
		func(ctx context.Context, in *body[releaseApproval]) (*answer[federation.FollowedRelease], error) {
			a := in.Value.ReleaseApproval
			if err := completeRequest(in.params, &a.Name, &a); err != nil {
				return nil, err
			}
			return reply(call(ctx, g, ask.ApproveRelease, a))
		}, map[string]*huma.Example{
			"version": {Summary: "Approve a version", Value: map[string]any{"digest": "3f2a9c1d07be"}},
		})
}

// releaseDocs documents the schemas of releases.
func releaseDocs() map[string]schemaDocs {
	name := doc("Name of the function. It must be absent or equal to the name in the path")
	to := doc("IDs of sites, or all. The default is the sites that have a release of the function")
	state := doc("How far the site has followed the publisher", oneOf(federation.ReleaseStates()))
	number := doc("Number of the newest decision of the publisher that the site has got")
	return map[string]schemaDocs{
		"ReleaseTarget": {wholeSchema: optional("name"), "name": name, "to": to},
		"NewRelease": {
			wholeSchema: optional("name"), "name": name, "to": to,
			"files": doc("The files. One of them is the program run", maxItems(federation.MaxReleaseFiles)),
			"keep":  doc("Whether the program keeps running, and reads one line per event. Default: as in the last release"),
		},
		"ReleaseOverview": {"site_id": thisSiteDoc(), "sites": doc("The state per site")},
		"SiteRelease": {
			"site_id": siteIDDoc(), "publisher": doc("ID of the site that releases the function"), "state": state,
			"released": doc("Version in the newest decision; absent after a withdrawal"),
			"replaced": doc("Version before it. Only in the response to a decision"),
			"accepted": doc("Version that the runners get; absent if they run nothing"),
			"running":  doc("Versions of the replicas"), "number": number,
			"failing": doc("Whether the last call has failed"),
			"problem": doc("Why the newest decision is not in effect. Only for this site"),
		},
		"FollowedRelease": {
			"state": state, "number": number, "digest": doc("Digest of the newest release. Its first 12 digits are the version"),
			"accepted": doc("Version that the runners get; absent if they run nothing"),
			"problem":  doc("Why the newest decision is not in effect"),
		},
		"ReleaseApproval": {
			wholeSchema: optional("name"), "name": name, "digest": doc("Version or whole digest of the newest release"),
		},
		"ReleaseReview": {
			"function": doc("Definition of the function at this site"), "release": doc("State of its releases"),
			"person": doc("Who has published the newest release"), "published_at": doc("When it was published"),
			"files": doc("The files of the newest and of the accepted release"),
		},
		"ReleaseFile": {
			"path": doc("Path in the directory of the release"), "sha256": sha256Doc(), "size": doc("Size in bytes"),
			"change": doc("How it differs from the accepted release",
				oneOf([]ask.FileChange{ask.FileAdded, ask.FileChanged, ask.FileRemoved, ask.FileUnchanged})),
			"diff": doc("The changed lines in the unified format; absent if the file is binary or too large"),
		},
	}
}
