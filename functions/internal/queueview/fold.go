package queueview

import (
	"slices"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// Folded returns a page of the matches of a query, highest severity first, with brief alerts and with folds.
var Folded = ask.Endpoint[ask.QueryRequest, alertrule.Page]{
	Function: ask.QueryAlerts.Function, Name: "folded", Doc: "list the queue with one row for many alerts of a rule",
}

// Grouped returns a page with a row for each rule, IOC or asset of the matches of a query.
var Grouped = ask.Endpoint[GroupRequest, alertrule.Groups]{
	Function: ask.QueryAlerts.Function, Name: "grouped", Doc: "list the queue with one row per rule, IOC or asset",
}

// GroupFields returns the fields by which the queue can be grouped.
func GroupFields() []query.Field { return []query.Field{query.Rule, query.IOC, query.Asset} }

// GroupRequest is the request of [Grouped].
type GroupRequest struct {
	ask.QueryRequest
	By query.Field `json:"by"`
}

// Validate returns an error for an invalid query, position or field.
func (r GroupRequest) Validate() error {
	if !slices.Contains(GroupFields(), r.By) {
		return badfield.Error("invalid filter", "by", string(r.By), "rule, ioc or asset")
	}
	return r.QueryRequest.Validate()
}

// WorkOn returns how far people have got with some alerts, by their IDs.
var WorkOn = ask.Endpoint[ask.AlertsByID, map[string]alertrule.Work]{
	Function: ask.QueryAlerts.Function, Name: "workon", Doc: "report whether somebody works on alerts",
}
