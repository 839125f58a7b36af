package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	functionsPath = "/api/v1/functions"
	functionPath  = functionsPath + "/{name}"

	functionNameForm = `^[a-z][a-z0-9_-]{0,39}$`
)

// The bodies of requests about an own function. The name in the path completes them, so their handlers validate them.
// The names of the types are also the names of the schemas in the OpenAPI document.
type (
	functionDefinition struct{ federation.OwnFunction }
	functionTarget     struct{ ask.FunctionTarget }
	functionReplay     struct{ ask.FunctionReplay }
)

func (functionDefinition) Validate() error { return nil }
func (functionTarget) Validate() error     { return nil }
func (functionReplay) Validate() error     { return nil }

// completeRequest sets name, which is a field of the request, to the name in the path, and validates the request. It
// returns an error if the field contains another name.
func completeRequest(in params, name *string, request validator) error {
	if inPath := in.text("name"); *name != "" && *name != inPath {
		return badfield.Error("invalid body", "name", *name, "the name in the path, or no name")
	}
	*name = in.text("name")
	return request.Validate()
}

// functionOperation returns an operation on a path below that of an own function.
func functionOperation(method, below, id, summary, description string, errors ...int) huma.Operation {
	op := operation(method, functionPath+below, id, tagFunctions, summary, description, errors...)
	op.Parameters = []*huma.Param{{
		Name: "name", In: "path", Required: true, Description: "Name of the own function",
		Schema: &huma.Schema{Type: huma.TypeString, Pattern: functionNameForm},
	}}
	return op
}

func (g *gateway) registerFunctions(api huma.API) {
	op := operation(http.MethodGet, functionsPath, "list-functions", tagFunctions, "List functions",
		"Returns the own functions of the site, and then the built-in ones, with their state. If the function invoke does "+
			"not respond, the list has only the built-in ones. The error of a call can quote an alert, so it is returned "+
			"only with the scope alerts:read.")
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[ask.FunctionList], error) {
		return reply(g.functionList.All(ctx, g.now()))
	})

	op = functionOperation(http.MethodGet, "", "get-function", "Show an own function",
		"Returns the definition of an own function.", http.StatusNotFound)
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[federation.OwnFunction], error) {
		return reply(g.ownFunction(ctx, in.text("name")))
	})

	op = functionOperation(http.MethodPut, "", "save-function",
		"Add or replace an own function", "Stores the definition, and returns it with its defaults. The site starts no "+
			"program: it sends the events to the replicas that you run.", http.StatusConflict)
	registerBody(api, op,
		func(ctx context.Context, in *body[functionDefinition]) (*answer[federation.OwnFunction], error) {
			d := ask.FunctionDefinition{OwnFunction: in.Value.OwnFunction}
			if err := completeRequest(in.params, &d.Name, &d); err != nil {
				return nil, err
			}
			if err := release.CheckConsent(g.Auth); err != nil && d.From != "" {
				return nil, err
			}
			return reply(call(ctx, g, ask.SaveFunction, d))
		}, map[string]*huma.Example{
			"owner": {Summary: "Run for each new alert of medium or higher severity", Value: map[string]any{
				"description": "Finds the team of a host", "on": []string{"alert"}, "query": "severity:>=medium",
			}},
		})

	op = functionOperation(http.MethodDelete, "", "remove-function", "Remove an own function",
		"Removes the definition and the waiting events. The results stay.", http.StatusNotFound)
	op.DefaultStatus = http.StatusNoContent
	huma.Register(api, op, func(ctx context.Context, in *params) (*struct{}, error) {
		name := ask.FunctionName{Name: in.text("name")}
		_, err := callValid(ctx, g, ask.RemoveFunction, name)
		return nil, err
	})

	g.registerFunctionCalls(api)
	g.registerFunctionEvents(api)
	g.registerPublisher(api)
	g.registerApproval(api)
}

func (g *gateway) registerFunctionCalls(api huma.API) {
	op := functionOperation(http.MethodPost, "/calls", "call-function",
		"Call an own function", "Starts a call of a function with the trigger demand, for an alert or an IOC. The "+
			"response does not wait for the result: read the call until its state is not waiting.",
		http.StatusNotFound, http.StatusConflict)
	op.DefaultStatus = http.StatusAccepted
	registerBody(api, op, func(ctx context.Context, in *body[functionTarget]) (*answer[federation.FunctionCall], error) {
		t := in.Value.FunctionTarget
		if err := completeRequest(in.params, &t.Name, &t); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, ask.CallFunction, t))
	}, map[string]*huma.Example{
		"ioc": {Summary: "Call a function for an address", Value: map[string]any{"ioc": "203.0.113.7", "confirmed": true}},
	})

	op = functionOperation(http.MethodGet, "/calls/{id}", "get-function-call", "Show a call of an own function",
		"Returns the state of a call on demand, and its result or error.", http.StatusNotFound)
	op.Parameters = append(op.Parameters, inPath("id", "ID of the call", &huma.Schema{Type: huma.TypeString}))
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[federation.FunctionCall], error) {
		id := ask.FunctionCallID{Name: in.text("name"), ID: in.text("id")}
		return reply(callValid(ctx, g, ask.GetFunctionCall, id))
	})

	op = operation(http.MethodGet, alertPath+"/results", "list-alert-results", tagFunctions,
		"List the results for an alert", "Returns the newest result of each own function for an alert and for its IOCs. "+
			"The alert itself contains up to 16 KB each of fields and verdicts. A new result causes the event "+
			"alert-updated, but does not change updated_at.",
		http.StatusNotFound)
	forward(g, api, op, ask.AlertResults, alertInPath)
}

func (g *gateway) registerFunctionEvents(api huma.API) {
	op := functionOperation(http.MethodGet, "/event", "get-function-event", "Show an event for an own function",
		"Returns the event that the function would get, without a call. Without an alert and an IOC, the event has the "+
			"type of a trigger that needs no alert.", http.StatusNotFound, http.StatusConflict)
	op.Parameters = append(op.Parameters, &huma.Param{
		Name: "alert_id", In: "query", Description: "ID of an alert at this site",
		Schema: &huma.Schema{Type: huma.TypeString, MaxLength: new(federation.MaxAlertID)},
	}, &huma.Param{
		Name: "ioc", In: "query", Description: "A value. Together with an alert, it must be one of its IOCs",
		Schema: &huma.Schema{Type: huma.TypeString, MaxLength: new(federation.MaxIOCValue)},
	})
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[federation.FunctionEvent], error) {
		t := ask.FunctionTarget{Name: in.text("name"), AlertID: in.text("alert_id"), IOC: in.text("ioc")}
		return reply(callValid(ctx, g, ask.SampleFunctionEvent, t))
	})

	op = functionOperation(http.MethodPost, "/replay", "replay-function",
		"Run an own function over stored alerts", "Queues the alerts that match both this query and that of the function. "+
			"If the response has next, more alerts match: send the request again with this value as after.",
		http.StatusNotFound, http.StatusConflict)
	registerBody(api, op, func(ctx context.Context, in *body[functionReplay]) (*answer[ask.FunctionReplayed], error) {
		r := in.Value.FunctionReplay
		if err := completeRequest(in.params, &r.Name, &r); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, ask.ReplayFunction, r))
	}, map[string]*huma.Example{
		"open": {Summary: "Run the function for all open alerts", Value: map[string]any{"query": "status:open"}},
	})
}

// ownFunction returns the definition of an own function.
func (g *gateway) ownFunction(ctx context.Context, name string) (federation.OwnFunction, error) {
	if err := federation.CheckFunctionName(name); err != nil {
		return federation.OwnFunction{}, err
	}
	all, err := call(ctx, g, ask.OwnFunctions, ask.FunctionsRequest{DefinitionsOnly: true})
	if err != nil {
		return federation.OwnFunction{}, err
	}
	for _, f := range all.Items {
		if f.Name == name && f.Definition != nil {
			return *f.Definition, nil
		}
	}
	return federation.OwnFunction{}, fault.New(fault.NotFound,
		"this site has no own function %q: `auroramesh functions` lists them", name)
}
