package gateway

import (
	"context"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// binding connects a parameter to a field of the input of an operation. A parameter is named only in its declaration,
// and the handler reads a struct:
//
//	forward(g, api, op, ask.RelatedAlerts, func(r *ask.AlertID) []binding {
//		return []binding{bind(&r.ID, inPath("id", "ID of the alert", textOf(federation.MaxAlertID)))}
//	})
type binding struct {
	param *huma.Param
	set   func(params)
}

func bind[T ~string](field *T, p *huma.Param) binding {
	return binding{p, func(in params) { *field = T(in.text(p.Name)) }}
}

func bindNumber(field *int, p *huma.Param) binding {
	return binding{p, func(in params) { *field = in.number(p.Name) }}
}

func bindTime(field *time.Time, name, description string) binding {
	p := inQuery(name, description, &huma.Schema{Type: huma.TypeString, Format: "date-time"})
	return binding{p, func(in params) { *field = in.time(name) }}
}

// inQuery returns a parameter in the query string.
func inQuery(name, description string, schema *huma.Schema) *huma.Param {
	p := &huma.Param{Name: name, In: "query", Description: description, Schema: schema}
	if schema.Type == huma.TypeArray { // separated by commas
		p.Explode = new(false)
	}
	return p
}

// inPath returns a parameter in the path.
func inPath(name, description string, schema *huma.Schema) *huma.Param {
	return &huma.Param{Name: name, In: "path", Required: true, Description: description, Schema: schema}
}

// siteInPath returns a parameter in the path that is the ID of a site.
func siteInPath(name, description string) *huma.Param {
	return inPath(name, description, &huma.Schema{Type: huma.TypeString, Pattern: siteIDForm})
}

// textOf returns the schema of a text with 1 to most characters.
func textOf(most int) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, MinLength: new(1), MaxLength: &most}
}

// bindings returns the bindings for the fields of an input.
type bindings[In any] func(*In) []binding

// params returns the parameters for the declaration of the operation.
func (b bindings[In]) params() (all []*huma.Param) {
	for _, one := range b(new(In)) {
		all = append(all, one.param)
	}
	return all
}

// read returns the input of a request. For an operation with a body, pass the params of the [body].
func (b bindings[In]) read(from params) (in In) {
	for _, one := range b(&in) {
		one.set(from)
	}
	return in
}

// registerTyped registers an operation without a body.
func registerTyped[In, Out any](api huma.API, op huma.Operation, input bindings[In],
	handle func(context.Context, In) (*Out, error)) {
	op.Parameters = input.params()
	huma.Register(api, op, func(ctx context.Context, in *params) (*Out, error) { return handle(ctx, input.read(*in)) })
}

// forward registers an operation whose parameters are the request for an endpoint.
func forward[Req validator, Res any](g *gateway, api huma.API, op huma.Operation, e ask.Endpoint[Req, Res],
	input bindings[Req]) {
	registerTyped(api, op, input, func(ctx context.Context, r Req) (*answer[Res], error) {
		return reply(callValid(ctx, g, e, r))
	})
}

// forwardEmpty registers an operation without input, which sends an empty request to an endpoint.
func forwardEmpty[Req, Res any](g *gateway, api huma.API, op huma.Operation, e ask.Endpoint[Req, Res]) {
	var empty Req
	huma.Register(api, op, func(ctx context.Context, _ *struct{}) (*answer[Res], error) {
		return reply(call(ctx, g, e, empty))
	})
}

// registerBody registers an operation with a JSON body.
func registerBody[In validator, Out any](api huma.API, op huma.Operation,
	handle func(context.Context, *body[In]) (*Out, error), examples map[string]*huma.Example) {
	registry := api.OpenAPI().Components.Schemas
	ref := registry.Schema(reflect.TypeFor[In](), true, "")
	op.Metadata = map[string]any{bodySchema: registry.SchemaFromRef(ref.Ref)}
	op.Errors = append(op.Errors, http.StatusBadRequest, http.StatusForbidden,
		http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType)
	huma.Register(api, op, handle)

	// If the document already contained the body at the registration, huma would read the request body itself.
	registered(api, op.Method, op.Path).RequestBody = &huma.RequestBody{
		Required: true,
		Description: "JSON in UTF-8, at most " + strconv.Itoa(MaxBody) + " bytes and " + strconv.Itoa(MaxDepth) +
			" levels of nesting. Unknown fields are rejected.",
		Content: map[string]*huma.MediaType{"application/json": {Schema: ref, Examples: examples}},
	}
}

// forwardBody registers an operation whose body is the request for an endpoint.
func forwardBody[Req validator, Res any](g *gateway, api huma.API, op huma.Operation, e ask.Endpoint[Req, Res],
	examples map[string]*huma.Example) {
	registerBody(api, op, func(ctx context.Context, in *body[Req]) (*answer[Res], error) {
		return reply(call(ctx, g, e, in.Value))
	}, examples)
}

// callValid validates a request, and then calls an endpoint like [call].
func callValid[Req validator, Res any](ctx context.Context, g *gateway, e ask.Endpoint[Req, Res],
	req Req) (res Res, _ error) {
	if err := req.Validate(); err != nil {
		return res, err
	}
	return call(ctx, g, e, req)
}
