package function

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// untypedEndpoint is an [ask.Endpoint] without its types. The compiler copies generic code for each endpoint and each
// package that uses it, so all code that does not need the types uses this one.
type untypedEndpoint ask.Endpoint[struct{}, struct{}]

func (e untypedEndpoint) subjectAt(site federation.SiteID) string {
	if e.Subject != nil {
		return e.Subject(site)
	}
	return subject.Function(site, e.Function, e.Name)
}

// DefaultAskTimeout is the timeout of an [Ask] whose context has no deadline.
const DefaultAskTimeout = 5 * time.Second

// Ask sends a request to a function of a site and returns its response. The error is the [fault.Error] of the function,
// or:
//
//   - Unavailable: no replica of the function runs, or NATS cannot be reached
//   - Timeout: no replica responded before ctx ended
//   - Forbidden: the NATS server does not permit the request
func Ask[Req, Res any](ctx context.Context, b *Bus, site federation.SiteID, e ask.Endpoint[Req, Res], req Req) (
	Res, error,
) {
	var res Res
	err := b.ask(ctx, site, untypedEndpoint(e), req, &res)
	return res, err
}

// ask sends req and decodes the response into the value to which res points.
func (b *Bus) ask(ctx context.Context, site federation.SiteID, e untypedEndpoint, req, res any) error {
	answer, err := b.askEncoded(ctx, site, e, req)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(answer, res); err != nil {
		return fmt.Errorf("decoding the response of %s.%s at %s: %w", e.Function, e.Name, site, err)
	}
	return nil
}

// AskEncoded is [Ask] for callers that need the response as JSON.
func AskEncoded[Req, Res any](ctx context.Context, b *Bus, site federation.SiteID, e ask.Endpoint[Req, Res], req Req) (
	[]byte, error,
) {
	return b.askEncoded(ctx, site, untypedEndpoint(e), req)
}

func (b *Bus) askEncoded(ctx context.Context, site federation.SiteID, e untypedEndpoint, req any) ([]byte, error) {
	data, err := federation.Marshal(req)
	if err != nil {
		return nil, fmt.Errorf("encoding the request to %s.%s: %w", e.Function, e.Name, err)
	}
	return b.askRaw(ctx, site, e, data)
}

// AskRaw is [Ask] for callers that have the request as JSON and need the response as JSON.
func AskRaw[Req, Res any](ctx context.Context, b *Bus, site federation.SiteID, e ask.Endpoint[Req, Res], data []byte) (
	[]byte, error,
) {
	return b.askRaw(ctx, site, untypedEndpoint(e), data)
}

func (b *Bus) askRaw(ctx context.Context, site federation.SiteID, e untypedEndpoint, data []byte) (
	_ []byte, err error,
) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DefaultAskTimeout)
		defer cancel()
	}
	msg := &nats.Msg{Subject: e.subjectAt(site), Data: data, Header: nats.Header{}}
	if id := RequestID(ctx); id != "" {
		msg.Header.Set(HeaderRequestID, id)
	}
	traceparent.Inject(ctx, msg.Header)
	received := func(nats.Header) {}
	if site == b.site.ID && e.Asker == nil {
		if received, err = sendChangeRecord(ctx, msg.Header); err != nil {
			return nil, err
		}
	}
	var signature string
	if e.Asker != nil {
		if err := b.rejectRevoked(ctx, site, fault.Unavailable); err != nil { // as for a disconnected peer
			return nil, err
		}
		if signature, err = b.signRequest(msg); err != nil {
			return nil, err
		}
	}
	before, connected := b.nc.LastError(), b.nc.IsConnected()
	request, inParts := b.nc.RequestMsgWithContext, b.large.has(msg.Subject)
	if inParts {
		request = b.requestInParts
	}
	response, err := request(ctx, msg)
	connected = connected && b.nc.IsConnected()
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout)
	switch {
	case (timedOut || errors.Is(err, nats.ErrNoResponders)) && !connected: // the function may be running
		return nil, noNATS()
	case errors.Is(err, nats.ErrNoResponders):
		return nil, fault.New(fault.Unavailable, "no replica of the function %s runs at %s", e.Function, site)
	case errors.Is(err, context.DeadlineExceeded) && b.forbids(before, msg.Subject):
		return nil, fault.New(fault.Forbidden, "the NATS server does not permit this site to send requests to %s",
			msg.Subject)
	case timedOut:
		return nil, timeoutError(e.Function, site)
	case errors.Is(err, nats.ErrMaxPayload):
		return nil, fault.New(fault.TooLarge, "the request of %d bytes exceeds the maximum message size of %d bytes",
			len(data), b.nc.MaxPayload())
	case errors.Is(err, nats.ErrConnectionClosed), errors.Is(err, nats.ErrConnectionDraining),
		errors.Is(err, nats.ErrConnectionReconnecting), errors.Is(err, nats.ErrDisconnected):
		return nil, noNATS()
	case err != nil:
		return nil, fmt.Errorf("sending a request to %s.%s at %s: %w", e.Function, e.Name, site, err)
	}
	if e.Asker != nil {
		statement := identity.Statement{
			Kind: identity.Answer, Site: string(site), Subject: msg.Subject, Regarding: signature, Body: response.Data,
		}
		if err := b.verify(ctx, response.Header, statement, false); err != nil {
			return nil, fmt.Errorf("verifying the response of %s.%s at %s: %w", e.Function, e.Name, site, err)
		}
	}
	received(response.Header)
	if b.large.update(msg.Subject, response.Header) && !inParts {
		return b.askRaw(ctx, site, e, data)
	}
	if code := response.Header.Get(micro.ErrorCodeHeader); code != "" {
		if f, ok := fault.Parse(response.Data); ok {
			return nil, f
		}
		return nil, fault.New(fault.Code(code), "%s", response.Header.Get(micro.ErrorHeader))
	}
	return response.Data, nil
}

// TimeoutError returns the error of an [Ask] that timed out. It is for callers that share one request and wait for it
// with timeouts of their own.
func TimeoutError(b *Bus, site federation.SiteID, function string) error {
	if !b.nc.IsConnected() {
		return noNATS()
	}
	return timeoutError(function, site)
}

func noNATS() error { return fault.New(fault.Unavailable, "NATS cannot be reached") }

func timeoutError(function string, site federation.SiteID) error {
	return fault.New(fault.Timeout, "the function %s at %s did not respond in time", function, site)
}

// HeaderRequestID has the ID of the HTTP request that caused a message. With it, a request can be followed through the
// logs of all functions.
const HeaderRequestID = "Aurora-Request-Id"

type requestIDKey struct{}

// WithRequestID returns ctx with the ID of the HTTP request that it serves.
func WithRequestID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, requestIDKey{}, id)
}

// RequestID returns the ID of the HTTP request that ctx serves, or "".
func RequestID(ctx context.Context) string {
	id, _ := ctx.Value(requestIDKey{}).(string)
	return id
}
