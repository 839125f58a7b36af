package function

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Reply answers requests to an endpoint. One replica handles each request.
func Reply[Req, Res any](
	e ask.Endpoint[Req, Res], handler func(context.Context, Req) (Res, error), opts ...Option,
) Trigger {
	bind := func(data []byte) (boundHandler, error) {
		req, err := decode[Req](data)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context) (any, error) { return handler(ctx, req) }, nil
	}
	return &replyTrigger{
		options:      newOptions(e.Name, opts, "Timeout", "Parallel", "CacheFor", "OncePerServer"),
		endpoint:     untypedEndpoint(e),
		requestType:  reflect.TypeFor[Req](),
		responseType: reflect.TypeFor[Res](),
		bind:         bind,
	}
}

// Limits of the messages that wait for one worker of an endpoint, or for one subscription. A request beyond them would
// time out before it is handled.
const (
	maxWaiting      = 16_384
	maxWaitingBytes = 64 << 20 // of an endpoint
	maxQueuedBytes  = 16 << 20 // of a subscription whose messages are handled in batches
)

// replyTrigger has no type parameters, for the same reason as [untypedEndpoint].
type replyTrigger struct {
	options
	endpoint     untypedEndpoint
	requestType  reflect.Type
	responseType reflect.Type
	// bind decodes and validates a request, and binds the handler to it.
	bind  func(request []byte) (boundHandler, error)
	cache responseCache
}

// boundHandler calls the handler of an endpoint with one request.
type boundHandler func(context.Context) (response any, err error)

func (t *replyTrigger) describe(r *Running) (name, kind, detail string) {
	return t.name, "reply", t.endpoint.subjectAt(r.bus.site.ID)
}

func (t *replyTrigger) start(r *Running, m *meter) error {
	if t.endpoint.Function != r.fn.Name {
		return fmt.Errorf("the endpoint %s.%s belongs to another function than %s", t.endpoint.Function, t.endpoint.Name,
			r.fn.Name)
	}
	queue := r.queue()
	if t.perServer {
		queue += "_" + ServerName(r.bus.nc)
	}
	meta := r.describeEndpoint(t.endpoint.Doc, t.requestType, t.responseType)
	return r.addEndpoint(m, queue, t.parallel, meta, func(req micro.Request) { t.serve(r, m, req) })
}

// mayAnswer reports whether a request has an acceptable reply subject. NATS does not check reply subjects, so a peer
// could make this site publish an answer on one of its internal subjects. Such an answer has no reply subject itself.
func (t *replyTrigger) mayAnswer(req micro.Request) bool {
	switch {
	case t.endpoint.Asker != nil:
		return subject.IsInbox(req.Reply(), t.endpoint.Asker(req.Subject()))
	case t.endpoint.Inbox != nil:
		return strings.HasPrefix(req.Reply(), t.endpoint.Inbox(req.Subject())+".")
	case t.endpoint.Subject != nil: // for peers, without a signature
		return subject.IsInbox(req.Reply(), "")
	}
	return req.Reply() != ""
}

// serve handles one request: it verifies the sender, looks for a cached response, decodes the request, calls the
// handler and responds.
func (t *replyTrigger) serve(r *Running, m *meter, req micro.Request) {
	if !t.mayAnswer(req) {
		m.countDropped("reply subject")
		return
	}
	id := req.Headers().Get(HeaderRequestID)
	in := message{req.Subject(), nats.Header(req.Headers()), req.Data()}
	sign := r.responseSigner(in, t.endpoint.Asker != nil)
	reject := func(err error) {
		m.reject(err)
		r.respondError(req, id, t.name, err, sign)
	}
	if t.endpoint.Asker != nil {
		if err := r.bus.rejectRevoked(r.base, t.endpoint.Asker(in.subject), fault.Forbidden); err != nil {
			reject(err)
			return
		}
		if err := r.verifyRequest(in, t.endpoint.Asker(in.subject)); err != nil {
			log := r.log.With("endpoint", t.name, "subject", in.subject, "error", err)
			if fault.Is(err, fault.Unavailable) { // the key of a new peer is not known yet
				log.Info("peer asked to repeat its request")
			} else {
				log.Warn("peer request rejected")
			}
			reject(err)
			return
		}
	}
	response, fresh, renew := t.cache.get(req.Data())
	if renew {
		go t.renew(r, m, req.Data())
	}
	if fresh {
		m.countCached()
		r.respond(req, id, t.name, response, sign)
		return
	}
	handler, err := t.bind(req.Data())
	if err != nil {
		reject(err)
		return
	}
	base := context.WithValue(WithRequestID(r.handlers.Load().ctx, id), subjectKey{}, req.Subject())
	if t.endpoint.Asker == nil && t.endpoint.Inbox == nil {
		if base, req, err = receiveChangeRecord(base, in.header, req); err != nil {
			reject(err)
			return
		}
	}
	base, end := r.span(continueTrace(base, in.header), m, trace.SpanKindServer)
	defer func() { end(err) }()
	handle := func(ctx context.Context) (err error) {
		compute := func() ([]byte, error) { return handler.compute(ctx) }
		response, err = t.cache.getOrCompute(req.Data(), t.cacheFor, compute)
		return err
	}
	err = m.call(base, t.timeout, func(ctx context.Context) error {
		if r.bus.around == nil {
			return handle(ctx)
		}
		return r.bus.around(ctx, handle)
	})
	if errors.Is(err, context.Canceled) && r.IsAside() {
		err = fault.New(fault.Unavailable, "a machine of %s has failed: repeat the request", r.bus.site.ID)
	}
	if err != nil {
		r.respondError(req, id, t.name, err, sign)
		return
	}
	r.respond(req, id, t.name, response, sign)
}

// compute calls the handler and encodes its result.
func (h boundHandler) compute(ctx context.Context) ([]byte, error) {
	res, err := h(ctx)
	if err != nil {
		return nil, err
	}
	return federation.Marshal(res)
}

// renew replaces the cached response before it expires. If the renewal fails, the first request after the expiry calls
// the handler and gets its error.
func (t *replyTrigger) renew(r *Running, m *meter, request []byte) {
	handler, err := t.bind(request)
	if err == nil {
		err = m.call(r.base, t.timeout, func(ctx context.Context) error {
			return t.cache.renew(request, t.cacheFor, func() ([]byte, error) { return handler.compute(ctx) })
		})
	}
	if err != nil {
		r.log.Debug("failed to renew a cached response", "endpoint", t.name, "error", err)
	}
}

// respondError sends err as a NATS micro error: the header has the HTTP status, and the body has the code. The sender
// of the request does not see the text of an internal error; the log has it.
func (r *Running) respondError(req micro.Request, id, endpoint string, err error, sign responseSigner) {
	f := fault.Of(err)
	if f.Code == fault.Internal || f.Code == fault.Timeout {
		r.log.Error("request failed", "endpoint", endpoint, "request_id", id, "error", err, "stack", stack(err))
	} else {
		r.log.Debug("request rejected", "endpoint", endpoint, "request_id", id, "code", f.Code, "error", err)
	}
	if err := req.Error(strconv.Itoa(f.Code.HTTPStatus()), f.Message, f.JSON(), sign(f.JSON())...); err != nil {
		r.log.Warn("failed to send an error response", "endpoint", endpoint, "request_id", id, "error", err)
	}
}

// stack returns the stack trace of a panic, or "" for any other error.
func stack(err error) string {
	if p, ok := errors.AsType[*panicError](err); ok {
		return p.stack
	}
	return ""
}
