package gateway

import (
	"context"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/function"
)

// binding connects a parameter to a field of the input of an operation. A parameter is named only in its declaration,
// and the handler reads a struct:
//
//	forward(g, api, op, ask.RelatedAlerts, func(r *ask.AlertID) []binding {
//		return []binding{bind(&r.ID, alertIDParam()[0])}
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
func forward[Req validator, Res any](g *gateway, api huma.API, op huma.Operation, e function.Endpoint[Req, Res],
	input bindings[Req]) {
	registerTyped(api, op, input, func(ctx context.Context, r Req) (*answer[Res], error) {
		if err := r.Validate(); err != nil {
			return nil, err
		}
		return reply(call(ctx, g, e, r))
	})
}
