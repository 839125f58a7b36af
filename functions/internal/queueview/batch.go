// Package queueview declares the endpoints of alertquery that only other functions of the site use.
package queueview

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// BatchSize is the number of alerts that one transaction changes. Other writes wait for it.
const BatchSize = 500

// NextBatch returns the next [BatchSize] matches of a query, oldest first. It fails if some could be missing.
var NextBatch = ask.Endpoint[ask.QueryRequest, Batch]{
	Function: ask.QueryAlerts.Function, Name: "batch", Doc: "list the next alerts of a change of all matches",
}

// Batch is the result of [NextBatch].
type Batch struct {
	Items []State           `json:"items"`
	Next  federation.Cursor `json:"next,omitzero"`
}

// State has the fields of an alert that a change of its status needs.
type State struct {
	ID        string                 `json:"id"`
	Status    federation.AlertStatus `json:"status"`
	UpdatedAt time.Time              `json:"updated_at"`
}

// BatchOf returns the batch with the alerts of a page. It fails if some could be missing.
func BatchOf(page federation.QueryPage) (Batch, error) {
	batch := Batch{Next: page.Next}
	for _, a := range page.Items {
		batch.Items = append(batch.Items, State{ID: a.ID, Status: a.Status, UpdatedAt: a.UpdatedAt})
	}
	return batch, page.CheckExact()
}

// ReadBatch calls [NextBatch]. During an upgrade, alertquery can be too old for it, and returns a smaller batch.
func ReadBatch(ctx context.Context, bus *function.Bus, r ask.QueryRequest) (Batch, error) {
	if batch, err := function.Ask(ctx, bus, bus.Site().ID, NextBatch, r); !fault.Is(err, fault.Unavailable) {
		return batch, err
	}
	r.Sort, r.Limit, r.Uncounted, r.Brief = federation.OldestFirst, federation.DefaultPageLimit, true, true
	page, err := function.Ask(ctx, bus, bus.Site().ID, ask.QueryAlerts, r)
	if err != nil {
		return Batch{}, err
	}
	return BatchOf(page)
}
