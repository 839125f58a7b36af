package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// ExportAlerts returns the next part of an export. Its alerts are complete except for their raw logs.
var ExportAlerts = Endpoint[ExportRequest, ExportPage]{
	Function: "alertquery", Name: "export", Doc: "list the alerts of an export, newest first",
}

// ExportRequest selects the alerts of an export in the same way as the queue. The fields Limit, BySeverity and IDs have
// no effect.
type ExportRequest struct {
	WorkRequest
	// Until is the time before which the alerts were stored at this site. Zero: no limit.
	Until time.Time `json:"until,omitzero"`
	// Query is a further condition, and Me the person for whom owner:me stands in it.
	Query string `json:"query,omitempty"`
	Me    string `json:"me,omitempty"`
}

// Validate returns the errors of [WorkRequest], and an error for a time that no alert can have.
func (r ExportRequest) Validate() error {
	if err := (AlertQuery{Until: r.Until}).Validate(); err != nil {
		return err
	}
	if err := (QueryRequest{Query: r.Query, Me: r.Me}).Validate(); err != nil {
		return err
	}
	return r.WorkRequest.Validate()
}

// ExportPage is a part of an export.
type ExportPage struct {
	Items []federation.Alert `json:"items"`
	// Next is the position after which the next part starts. It is zero after the last part. A part can be empty.
	Next federation.Cursor `json:"next,omitzero"`
	// Columns is set in the first part, so that a table can begin with the names of its columns.
	Columns federation.ResultColumns `json:"columns,omitzero"`
}
