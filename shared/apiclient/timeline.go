package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Timeline returns the notes, owners and status changes of an alert at all sites.
func (c *Client) Timeline(ctx context.Context, id string) (ask.AlertTimeline, error) {
	var t ask.AlertTimeline
	if id == "" {
		return t, fault.New(fault.NotFound, "there is no alert with this id")
	}
	_, err := c.call(ctx, "reading the timeline", http.MethodGet, timelinePath(id), nil, nil, &t)
	return t, err
}

// AppendTimeline adds a note to an alert or chooses its owner. Without an ID in n, it creates one, so that a retry adds
// no second entry.
func (c *Client) AppendTimeline(ctx context.Context, id string, n ask.TimelineInput) (ask.TimelineEntry, error) {
	var e ask.TimelineEntry
	if id == "" {
		return e, fault.New(fault.NotFound, "there is no alert with this id")
	}
	if n.ID == "" {
		n.ID = uuid.NewString()
	}
	_, err := c.call(ctx, "writing to the timeline", http.MethodPost, timelinePath(id), nil, n, &e)
	return e, err
}

func timelinePath(id string) string { return "/api/v1/alerts/" + url.PathEscape(id) + "/timeline" }
