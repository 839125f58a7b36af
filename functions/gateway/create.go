package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/function"
)

// registerCreate registers an operation that adds the item in the body, and returns the status 201 with the reply of an
// endpoint. The function request returns the request for the endpoint.
func registerCreate[In, Req validator, Res any](g *gateway, api huma.API, op huma.Operation,
	e function.Endpoint[Req, Res],
	request func(*body[In]) Req, examples map[string]*huma.Example) {
	create := func(ctx context.Context, r Req) (Res, error) { return call(ctx, g, e, r) }
	registerCreateFunc(api, op, create, request, examples)
}

// registerCreateFunc is [registerCreate] with a function in place of the endpoint.
func registerCreateFunc[In, Req validator, Res any](api huma.API, op huma.Operation,
	create func(context.Context, Req) (Res, error), request func(*body[In]) Req, examples map[string]*huma.Example) {
	op = withBody[In](api, op)
	op.DefaultStatus = http.StatusCreated
	huma.Register(api, op, func(ctx context.Context, in *body[In]) (*answer[Res], error) {
		r := request(in)
		if err := r.Validate(); err != nil {
			return nil, err
		}
		return reply(create(ctx, r))
	})
	documentBody(api, op.Method, op.Path, examples)
}
