package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// Search returns the alerts of one site, of all sites ([ask.AllSites]) or, if q.Site is empty, of the site itself that
// contain a value. The site takes q.Person from the credential or from [Person].
func (c *Client) Search(ctx context.Context, q ask.SearchQuery) (ask.SearchResult, error) {
	query := url.Values{"value": {q.Value}}
	if q.Site != "" {
		query.Set("site", q.Site)
	}
	if !q.Since.IsZero() {
		query.Set("since", q.Since.UTC().Format(time.RFC3339Nano))
	}
	if q.Match != "" {
		query.Set("match", string(q.Match))
	}
	if q.Skip != "" {
		query.Set("skip", q.Skip)
	}
	if q.Confirmed {
		query.Set("confirm", "true")
	}
	var result ask.SearchResult
	_, err := c.call(ctx, "searching", http.MethodGet, "/api/v1/search", query, nil, &result)
	return result, err
}
