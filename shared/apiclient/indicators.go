package apiclient

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const indicatorsPath = "/api/v1/indicators"

// Indicators returns a page of the indicators of all sites with their sightings.
func (c *Client) Indicators(ctx context.Context, of federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	q := pageQuery(of.Page)
	setGiven(q, map[string]string{
		"q": of.Text, "list": of.List, "state": string(of.State), "site": string(of.Site),
		"type": strings.Join(of.Types, ","),
	})
	if of.WithShared {
		q.Del("list")
		q.Set("listed_in", of.List)
	}
	if of.After != nil {
		q.Set("after", of.After.UTC().Format(time.RFC3339Nano))
	}
	return get[ask.List[federation.Indicator]](ctx, c, "listing indicators", indicatorsPath, q)
}

// AddIndicators adds indicators of the site. All sites then watch for them.
func (c *Client) AddIndicators(ctx context.Context, n ask.NewIndicators) (ask.IndicatorsAdded, error) {
	return send[ask.IndicatorsAdded](ctx, c, "adding indicators", http.MethodPost, indicatorsPath, n)
}

// WithdrawIndicators withdraws indicators of the site at all sites.
func (c *Client) WithdrawIndicators(ctx context.Context, w ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	return send[ask.IndicatorsWithdrawn](ctx, c, "withdrawing indicators", http.MethodPost, indicatorsPath+"/withdraw", w)
}
