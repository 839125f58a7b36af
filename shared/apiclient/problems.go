package apiclient

import (
	"context"
	"net/http"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Problems returns the problems of the site and its peers. The error is NotFound for version 0.4.0 and older.
func (c *Client) Problems(ctx context.Context) (all federation.SiteProblems, err error) {
	_, err = c.call(ctx, "reading the problems", http.MethodGet, "/api/v1/problems", nil, nil, &all)
	return all, err
}
