package ask

import (
	"encoding/json"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// RaiseAlerts stores several alerts in one transaction. An invalid alert does not affect the others.
var RaiseAlerts = Endpoint[RaiseBatch, RaiseBatchResult]{
	Function: "alertintake", Name: "raiseall",
	Doc: "store several new alerts and their audit records in one transaction",
}

// Limits of one [RaiseBatch] request, which also limit the size of its response.
const (
	// MaxRaiseBatch is the highest number of alerts.
	MaxRaiseBatch = 256
	// MaxRaiseBatchBytes is the highest total size as JSON, in bytes. A single alert may be larger.
	MaxRaiseBatchBytes = 384 << 10
)

// RaiseBatch contains new alerts of several concurrent requests.
type RaiseBatch struct {
	Items []RaiseRequest `json:"items"`
}

// RaiseRequest is the request to raise one alert.
type RaiseRequest struct {
	Alert federation.NewAlert `json:"alert"`
	// Audit is the audit record of the HTTP request, or nil. The function adds the HTTP status to it: 201 for a new
	// alert, 200 for an existing alert, or 204 if the sensor record belongs to no alert. For a new alert, it also
	// appends the alert ID to the target of the audit record.
	Audit *access.Entry `json:"audit,omitempty"`
	// Trace is the trace context of the request; see package tracing.
	Trace string `json:"trace,omitempty"`
	// Sender is the ID of the principal if it may only raise alerts, and empty otherwise; see [federation.Tracking].
	Sender string `json:"sender,omitempty"`
}

// Validate returns an error if the request has no alerts or too many.
func (r RaiseBatch) Validate() error {
	var wrong fault.Fields
	if n := len(r.Items); n == 0 || n > MaxRaiseBatch {
		wrong.Add("items", itoa(n)+" alerts", "1 to "+itoa(MaxRaiseBatch))
	}
	return wrong.Err("the alerts are not valid")
}

// RaiseBatchResult contains one result per alert, in the order of the [RaiseBatch].
type RaiseBatchResult struct {
	Items []RaiseResult `json:"items"`
}

// RaiseResult is the result for one alert. If Problem is set, the alert was not stored.
type RaiseResult struct {
	// Alert is the stored [federation.Alert]. It is encoded as JSON, because most callers only forward it. It is nil if
	// it does not fit in this response. ID is always set for a stored alert.
	Alert json.RawMessage `json:"alert,omitempty"`
	ID    string          `json:"id,omitempty"`
	// Created, Outcome and Unreadable have the same meaning as in [SingleRaiseResult].
	Created    bool               `json:"created,omitempty"`
	Outcome    federation.Outcome `json:"outcome,omitempty"`
	Unreadable []string           `json:"unreadable,omitempty"`
	Problem    *fault.Error       `json:"problem,omitempty"`
}
