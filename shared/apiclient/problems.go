package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Problems returns the problems of the site and its peers.
func (c *Client) Problems(ctx context.Context) (federation.SiteProblems, error) {
	return get[federation.SiteProblems](ctx, c, "reading the problems", "/api/v1/problems", nil)
}

// MarkProblem marks a problem as known at this site, and returns it.
func (c *Client) MarkProblem(ctx context.Context, id string,
	m federation.ProblemMark) (federation.SiteProblem, error) {
	return send[federation.SiteProblem](ctx, c, "marking the problem", http.MethodPut, knownPath(id), m)
}

// UnmarkProblem removes the mark of a known problem, and returns the problem.
func (c *Client) UnmarkProblem(ctx context.Context, id string) (federation.SiteProblem, error) {
	return send[federation.SiteProblem](ctx, c, "removing the mark", http.MethodDelete, knownPath(id), nil)
}

func knownPath(id string) string { return "/api/v1/problems/" + url.PathEscape(id) + "/known" }
