package apiclient

import (
	"context"
	"net/http"
	"net/url"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Timeline returns the notes, owners and status changes of an alert at all sites.
func (c *Client) Timeline(ctx context.Context, id string) (ask.AlertTimeline, error) {
	if id == "" {
		return ask.AlertTimeline{}, fault.New(fault.NotFound, "there is no alert with this id")
	}
	return get[ask.AlertTimeline](ctx, c, "reading the timeline", timelinePath(id), nil)
}

// AppendTimeline adds a note to an alert or chooses its owner. Without an ID in n, it creates one, so that a retry adds
// no second entry.
func (c *Client) AppendTimeline(ctx context.Context, id string, n ask.TimelineInput) (ask.TimelineEntry, error) {
	if id == "" {
		return ask.TimelineEntry{}, fault.New(fault.NotFound, "there is no alert with this id")
	}
	if n.ID == "" {
		n.ID = uuid.New().String()
	}
	return send[ask.TimelineEntry](ctx, c, "writing to the timeline", http.MethodPost, timelinePath(id), n)
}

// Erase erases a note, a file, a raw log or an alert.
func (c *Client) Erase(ctx context.Context, n ask.NewErasure) (federation.Erasure, error) {
	return send[federation.Erasure](ctx, c, "erasing", http.MethodPost, "/api/v1/erasures", n)
}

// Erasure returns which sites have confirmed an erasure.
func (c *Client) Erasure(ctx context.Context, id string) (federation.Erasure, error) {
	if err := (ask.ErasureID{ID: id}).Validate(); err != nil {
		return federation.Erasure{}, err
	}
	return get[federation.Erasure](ctx, c, "reading the erasure", "/api/v1/erasures/"+url.PathEscape(id), nil)
}

func timelinePath(id string) string { return "/api/v1/alerts/" + url.PathEscape(id) + "/timeline" }
