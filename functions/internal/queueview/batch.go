// Package queueview declares the endpoints of alertquery that only other functions of the site use.
package queueview

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// BatchSize is the number of alerts that one transaction changes. Other writes wait for it.
const BatchSize = 500

// NextBatch returns the next [BatchSize] matches of a query, oldest first. It fails if some could be missing.
var NextBatch = function.Endpoint[ask.QueryRequest, Batch]{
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
