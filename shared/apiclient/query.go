package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// QueryAlerts returns a page of the alerts that match a query. Of r, it uses Query, Sort, After, Limit and Quick. A
// page can be short or empty and still have a next one.
func (c *Client) QueryAlerts(ctx context.Context, r ask.QueryRequest) (ask.List[federation.Alert], error) {
	q := queryValues(r.Query, r.Limit, map[string]string{"sort": string(r.Sort), "after": r.After.String()})
	sender := *c
	if r.Quick {
		sender.prefer = ask.PreferQuick
	}
	return get[ask.List[federation.Alert]](ctx, &sender, "querying alerts", "/api/v1/alerts", q)
}

// GroupAlerts counts the alerts that match a query by the values of a field.
func (c *Client) GroupAlerts(ctx context.Context, r ask.GroupRequest) (federation.AlertGroups, error) {
	q := queryValues(r.Query, r.Limit, map[string]string{"by": r.By})
	return get[federation.AlertGroups](ctx, c, "grouping alerts", "/api/v1/alerts/groups", q)
}

func queryValues(query string, limit int, others map[string]string) url.Values {
	q := url.Values{}
	if others["query"] = query; limit > 0 {
		others["limit"] = strconv.Itoa(limit)
	}
	setGiven(q, others)
	return q
}

// UpdateMatching changes the status of the next alerts that match a query: see [ask.MatchingUpdated].
func (c *Client) UpdateMatching(ctx context.Context, u ask.MatchingUpdate) (ask.MatchingUpdated, error) {
	return send[ask.MatchingUpdated](ctx, c, "changing matching alerts", http.MethodPost, "/api/v1/alerts/status", u)
}

// Related returns the other alerts and the cases that have the hosts and IOCs of an alert.
func (c *Client) Related(ctx context.Context, id string) (federation.Related, error) {
	return get[federation.Related](ctx, c, "looking for related alerts",
		"/api/v1/alerts/"+url.PathEscape(id)+"/related", nil)
}
