package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const functionsPath = "/api/v1/functions"

// callFunction sends a request to a path below that of an own function.
func (c *Client) callFunction(ctx context.Context, doing, method, name, below string, q url.Values, in, out any) error {
	if err := federation.CheckFunctionName(name); err != nil {
		return err
	}
	_, err := c.call(ctx, doing+" the function "+name, method, functionsPath+"/"+name+below, q, in, out)
	return err
}

// Functions returns the own and the built-in functions of the site with their state.
func (c *Client) Functions(ctx context.Context) (ask.FunctionList, error) {
	return get[ask.FunctionList](ctx, c, "listing the functions", functionsPath, nil)
}

// Function returns the definition of an own function.
func (c *Client) Function(ctx context.Context, name string) (f federation.OwnFunction, err error) {
	err = c.callFunction(ctx, "reading", http.MethodGet, name, "", nil, nil, &f)
	return f, err
}

// SaveFunction adds an own function, or replaces its definition. It returns the definition with its defaults.
func (c *Client) SaveFunction(ctx context.Context, f federation.OwnFunction) (saved federation.OwnFunction, err error) {
	err = c.callFunction(ctx, "saving", http.MethodPut, f.Name, "", nil, f, &saved)
	return saved, err
}

// RemoveFunction removes an own function and its waiting events. Its results stay.
func (c *Client) RemoveFunction(ctx context.Context, name string) error {
	return c.callFunction(ctx, "removing", http.MethodDelete, name, "", nil, nil, nil)
}

// CallFunction starts a call on demand. [Client.FunctionCall] returns its result.
func (c *Client) CallFunction(ctx context.Context, t ask.FunctionTarget) (call federation.FunctionCall, err error) {
	err = c.callFunction(ctx, "calling", http.MethodPost, t.Name, "/calls", nil, t, &call)
	return call, err
}

// FunctionCall returns the state of a call on demand.
func (c *Client) FunctionCall(ctx context.Context, name, id string) (call federation.FunctionCall, err error) {
	err = c.callFunction(ctx, "waiting for", http.MethodGet, name, "/calls/"+url.PathEscape(id), nil, nil, &call)
	return call, err
}

// SampleFunctionEvent returns the event that an own function would get for an alert or IOC. Without both, the event has
// the type of a trigger that needs no alert.
func (c *Client) SampleFunctionEvent(ctx context.Context,
	t ask.FunctionTarget) (e federation.FunctionEvent, err error) {
	q := url.Values{}
	setGiven(q, map[string]string{"alert_id": t.AlertID, "ioc": t.IOC})
	err = c.callFunction(ctx, "reading an event for", http.MethodGet, t.Name, "/event", q, nil, &e)
	return e, err
}

// ReplayFunction queues the next stored alerts that match a query for an own function.
func (c *Client) ReplayFunction(ctx context.Context, r ask.FunctionReplay) (done ask.FunctionReplayed, err error) {
	err = c.callFunction(ctx, "replaying alerts for", http.MethodPost, r.Name, "/replay", nil, r, &done)
	return done, err
}

// AlertResults returns the results of own functions for an alert.
func (c *Client) AlertResults(ctx context.Context, id string) (ask.AlertResultList, error) {
	if err := (ask.AlertID{ID: id}).Validate(); err != nil {
		return ask.AlertResultList{}, err
	}
	return get[ask.AlertResultList](ctx, c, "reading the results for an alert",
		"/api/v1/alerts/"+url.PathEscape(id)+"/results", nil)
}

// ReleaseFunction releases uploaded files as an own function to sites.
func (c *Client) ReleaseFunction(ctx context.Context, r ask.NewRelease) (sites ask.ReleaseOverview, err error) {
	err = c.callFunction(ctx, "releasing", http.MethodPost, r.Name, "/releases", nil, r, &sites)
	return sites, err
}

// RollBackFunction returns sites to their previous release of an own function.
func (c *Client) RollBackFunction(ctx context.Context, t ask.ReleaseTarget) (sites ask.ReleaseOverview, err error) {
	err = c.callFunction(ctx, "rolling back", http.MethodPost, t.Name, "/rollback", nil, t, &sites)
	return sites, err
}

// WithdrawFunction stops the release of an own function at sites.
func (c *Client) WithdrawFunction(ctx context.Context, t ask.ReleaseTarget) (sites ask.ReleaseOverview, err error) {
	err = c.callFunction(ctx, "withdrawing", http.MethodPost, t.Name, "/withdraw", nil, t, &sites)
	return sites, err
}

// ReleaseStatus returns the version and the state of a released function per site.
func (c *Client) ReleaseStatus(ctx context.Context, name string) (sites ask.ReleaseOverview, err error) {
	err = c.callFunction(ctx, "reading the state of", http.MethodGet, name, "/releases", nil, nil, &sites)
	return sites, err
}

// ReviewRelease compares the newest release of an own function with the one that the site has accepted.
func (c *Client) ReviewRelease(ctx context.Context, name string) (review ask.ReleaseReview, err error) {
	err = c.callFunction(ctx, "reading the release of", http.MethodGet, name, "/approval", nil, nil, &review)
	return review, err
}

// ApproveRelease approves the newest release of an own function for the site.
func (c *Client) ApproveRelease(ctx context.Context, a ask.ReleaseApproval) (r federation.FollowedRelease, err error) {
	err = c.callFunction(ctx, "approving a release of", http.MethodPost, a.Name, "/approval", nil, a, &r)
	return r, err
}
