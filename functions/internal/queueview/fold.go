package queueview

import (
	"github.com/auroramesh/auroramesh/internal/rules/alertrule"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Folded returns a page of the matches of a query, highest severity first, with brief alerts and with folds.
var Folded = function.Endpoint[ask.QueryRequest, alertrule.Page]{
	Function: ask.QueryAlerts.Function, Name: "folded", Doc: "list the queue with one row for many alerts of a rule",
}
