package apiclient

import (
	"context"
	"net/http"
	"net/url"

	"github.com/google/uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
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

// Erase erases a note, a file, a raw log or an alert.
func (c *Client) Erase(ctx context.Context, n ask.NewErasure) (e federation.Erasure, err error) {
	_, err = c.call(ctx, "erasing", http.MethodPost, "/api/v1/erasures", nil, n, &e)
	return e, err
}

// Erasure returns which sites have confirmed an erasure.
func (c *Client) Erasure(ctx context.Context, id string) (e federation.Erasure, err error) {
	if err := (ask.ErasureID{ID: id}).Validate(); err != nil {
		return e, err
	}
	_, err = c.call(ctx, "reading the erasure", http.MethodGet, "/api/v1/erasures/"+url.PathEscape(id), nil, nil, &e)
	return e, err
}

func timelinePath(id string) string { return "/api/v1/alerts/" + url.PathEscape(id) + "/timeline" }
