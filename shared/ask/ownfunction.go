package ask

import (
	"cmp"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Invoke is the name of the function that calls the own functions of a site.
const Invoke = "invoke"

// Endpoints for own functions. docs/connect/functions.md describes them.
var (
	OwnFunctions = Endpoint[FunctionsRequest, FunctionList]{
		Function: Invoke, Name: "list", Doc: "list the own functions with their state",
	}
	SaveFunction = Endpoint[FunctionDefinition, federation.OwnFunction]{
		Function: Invoke, Name: "save", Doc: "add an own function, or replace its definition",
	}
	RemoveFunction = Endpoint[FunctionName, None]{
		Function: Invoke, Name: "remove", Doc: "remove an own function and its waiting events",
	}
	CallFunction = Endpoint[FunctionTarget, federation.FunctionCall]{
		Function: Invoke, Name: "call", Doc: "start a call of an own function on demand",
	}
	GetFunctionCall = Endpoint[FunctionCallID, federation.FunctionCall]{
		Function: Invoke, Name: "result", Doc: "return the state and the result of a call on demand",
	}
	SampleFunctionEvent = Endpoint[FunctionTarget, federation.FunctionEvent]{
		Function: Invoke, Name: "sample", Doc: "return the event that an own function would get, without a call",
	}
	ReplayFunction = Endpoint[FunctionReplay, FunctionReplayed]{
		Function: Invoke, Name: "replay", Doc: "queue the stored alerts that match a query for an own function",
	}
	AlertResults = Endpoint[AlertID, AlertResultList]{
		Function: "alertquery", Name: "results", Doc: "list the results of own functions for an alert",
	}
)

// FunctionsRequest asks for the own functions.
type FunctionsRequest struct {
	// DefinitionsOnly saves the time for counting replicas and waiting events. These numbers and the state are then empty.
	DefinitionsOnly bool `json:"definitions_only,omitempty"`
	// Name saves the time for counting the replicas of the other functions.
	Name string `json:"name,omitempty"`
}

// FunctionList lists functions by name.
type FunctionList struct {
	Items []federation.FunctionStatus `json:"items"`
}

// AlertResultList lists the results for an alert by function.
type AlertResultList struct {
	Items []federation.StoredResult `json:"items"`
}

// FunctionDefinition is a request to add or replace an own function.
type FunctionDefinition struct{ federation.OwnFunction }

// Validate returns an error for an invalid field or query.
func (d FunctionDefinition) Validate() error {
	_, err := query.ParseStored(d.Query, time.Now())
	return cmp.Or(d.OwnFunction.Validate(), err)
}

// FunctionName identifies an own function.
type FunctionName struct {
	Name string `json:"name"`
}

// Validate returns an error for an invalid name.
func (n FunctionName) Validate() error { return federation.CheckFunctionName(n.Name) }

// FunctionTarget selects an own function, and the alert or IOC for which it is called. Both may be empty.
type FunctionTarget struct {
	Name    string `json:"name"`
	AlertID string `json:"alert_id,omitempty"`
	// IOC is a value. Together with an alert, it must be one of the IOCs of this alert.
	IOC string `json:"ioc,omitempty"`
	// Confirmed says that a person has confirmed the call. A function with [federation.OwnFunction.Confirm] needs it.
	Confirmed bool `json:"confirmed,omitempty"`
}

// Validate returns an error for an invalid name or alert ID.
func (t FunctionTarget) Validate() error {
	if err := federation.CheckFunctionName(t.Name); err != nil || t.AlertID == "" {
		return err
	}
	return AlertID{t.AlertID}.Validate()
}

// FunctionCallID identifies a call on demand.
type FunctionCallID struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// Validate returns an error for an invalid name or ID.
func (c FunctionCallID) Validate() error {
	var wrong fault.Fields
	if !uuids.IsValid(c.ID) {
		wrong.Add("id", c.ID, "a UUID")
	}
	return cmp.Or(federation.CheckFunctionName(c.Name), wrong.Err("the ID of the call is not valid"))
}

// FunctionReplay is a request to run an own function over the stored alerts that match a query. The query of the
// function applies too.
type FunctionReplay struct {
	Name  string `json:"name"`
	Query string `json:"query"`
	// After continues a replay: see [FunctionReplayed].
	After string `json:"after,omitempty"`
}

// Validate returns an error for an invalid name or position, and an empty query. The function checks the terms.
func (r FunctionReplay) Validate() error {
	var wrong fault.Fields
	if strings.TrimSpace(r.Query) == "" {
		wrong.Add("query", r.Query, "at least one term; status:all selects every alert")
	}
	_, err := federation.ParseCursor("after", r.After)
	return cmp.Or(federation.CheckFunctionName(r.Name), wrong.Err("the replay is not valid"), err)
}

// FunctionReplayed is the result of [ReplayFunction].
type FunctionReplayed struct {
	// Queued is the number of alerts that now wait for the function. It omits those that wait from an earlier replay.
	Queued int `json:"queued"`
	// Next is set if more alerts match. To continue, send the same request with After set to Next.
	Next string `json:"next,omitempty"`
}
