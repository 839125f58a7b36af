// Package raisebatch sends the alerts of several records to the function alertintake in one request.
package raisebatch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Send raises alerts at the site of the bus, and returns one result per alert. Each request is an [ask.RaiseRequest] as
// JSON. Together they must keep the limits of an [ask.RaiseBatch].
func Send(ctx context.Context, bus *function.Bus, requests [][]byte) ([]ask.RaiseResult, error) {
	batch := slices.Concat([]byte(`{"items":[`), bytes.Join(requests, []byte(",")), []byte("]}"))
	response, err := function.AskRaw(ctx, bus, bus.Site().ID, ask.RaiseAlerts, batch)
	if err != nil {
		return nil, err
	}
	result := ask.RaiseBatchResult{Items: make([]ask.RaiseResult, 0, len(requests))}
	if err := json.Unmarshal(response, &result); err != nil {
		return nil, fmt.Errorf("decoding the results of %d alerts: %w", len(requests), err)
	}
	if len(result.Items) != len(requests) {
		return nil, fmt.Errorf("raising %d alerts: got %d results", len(requests), len(result.Items))
	}
	return result.Items, nil
}

// IsTemporary reports whether an alert was not stored because of an outage, such as that of the database.
func IsTemporary(problem *fault.Error) bool {
	return problem != nil && (problem.Code == fault.Unavailable || problem.Code == fault.Timeout)
}
