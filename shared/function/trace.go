package function

import (
	"context"
	"net/http"

	"github.com/nats-io/nats.go"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// SetTracer sets the tracer for the calls and messages of this bus. Call it before [Start].
func (b *Bus) SetTracer(t trace.Tracer) { b.tracer = t }

// continueTrace returns ctx with the trace in the headers of a message.
func continueTrace(ctx context.Context, h nats.Header) context.Context {
	return traceparent.WithParent(ctx, h.Get(traceparent.Header))
}

// span starts a span for one handler call if ctx belongs to a trace. The returned function ends the span. It records
// the error code and not the error text, which may contain parts of an alert.
func (r *Running) span(ctx context.Context, m *meter, kind trace.SpanKind,
	more ...attribute.KeyValue) (inner context.Context, end func(error)) {
	if !traceparent.Traced(ctx) {
		return ctx, func(error) {}
	}
	more = append(more,
		attribute.String("aurora.function", m.function), attribute.String("aurora.trigger", m.kind),
		attribute.String("aurora.request_id", RequestID(ctx)))
	ctx, s := r.bus.tracer.Start(ctx, m.function+"."+m.trigger, trace.WithSpanKind(kind), trace.WithAttributes(more...))
	return ctx, func(err error) {
		if err != nil {
			s.SetStatus(codes.Error, string(fault.Of(err).Code))
		}
		s.End()
	}
}

// publishSpan starts a span for publishing a message to a stream if the message belongs to a trace. It adds the span to
// the headers, so that the receiver continues the trace.
func (b *Bus) publishSpan(ctx context.Context, m Message, msg *nats.Msg) (end func()) {
	if m.Trace == "" {
		return func() {}
	}
	ctx, s := b.tracer.Start(traceparent.WithParent(ctx, m.Trace), "publish", trace.WithSpanKind(trace.SpanKindProducer),
		trace.WithAttributes(
			attribute.String("messaging.system", "nats"), attribute.String("messaging.destination.name", m.Subject),
			attribute.String("messaging.message.id", m.ID)))
	if msg.Header == nil {
		msg.Header = nats.Header{}
	}
	traceparent.Inject(ctx, msg.Header)
	return func() { s.End() }
}

// spans starts a span for each message of a batch, in the trace of that message. The returned context belongs to a
// trace only if the batch has one message, because the work for several messages belongs to no single trace.
func (r *Running) spans(base context.Context, m *meter, msgs []*delivery) (inner context.Context, end func(error)) {
	var ends []func(error)
	for _, msg := range msgs {
		ctx := continueTrace(base, msg.msg.Header)
		if traceparent.Traced(ctx) {
			var end func(error)
			ctx, end = r.span(ctx, m, trace.SpanKindConsumer,
				attribute.String("messaging.system", "nats"), attribute.String("messaging.destination.name", msg.msg.Subject))
			ends = append(ends, end)
		}
		if len(msgs) == 1 {
			base = ctx
		}
	}
	return base, func(err error) {
		for _, e := range ends {
			e(err)
		}
	}
}

// traceHTTP wraps a handler with a span per request. It continues the trace of the client if the request has one.
func (r *Running) traceHTTP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		ctx, s := r.bus.tracer.Start(traceparent.WithParent(req.Context(), req.Header.Get(traceparent.Header)),
			r.fn.Name+" "+req.Method, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
				attribute.String("http.request.method", req.Method), attribute.String("url.path", req.URL.Path),
				attribute.String("aurora.function", r.fn.Name)))
		response := &statusWriter{ResponseWriter: w}
		defer func() {
			s.SetAttributes(attribute.Int("http.response.status_code", response.status),
				attribute.String("aurora.request_id", w.Header().Get("X-Request-Id")))
			if response.status >= http.StatusInternalServerError {
				s.SetStatus(codes.Error, "")
			}
			s.End()
		}()
		next.ServeHTTP(response, req.WithContext(ctx))
	})
}

// statusWriter records the status of a response.
type statusWriter struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements [http.ResponseWriter].
func (w *statusWriter) WriteHeader(status int) {
	if w.status == 0 && status >= http.StatusOK { // a status below 200 is only informational
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter].
func (w *statusWriter) Write(b []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap returns the wrapped writer for [http.ResponseController].
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
