// Package traceparent carries a trace in the headers of messages. Unlike package tracing, it does not import the
// exporter, which is large and makes each program that imports it slow to link.
package traceparent

import (
	"context"

	"github.com/nats-io/nats.go"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// Header is the message header that contains the trace in the W3C format.
const Header = "traceparent"

// Off returns a tracer that records no spans but still forwards the trace of a request.
func Off() trace.Tracer { return noop.NewTracerProvider().Tracer(Scope) }

// Scope is the name under which the spans are recorded.
const Scope = "github.com/auroramesh/auroramesh"

var w3c propagation.TraceContext

// Parent returns the value of [Header] for the trace of ctx, or an empty string if ctx has none.
func Parent(ctx context.Context) string {
	c := propagation.MapCarrier{}
	w3c.Inject(ctx, c)
	return c[Header]
}

// WithParent returns ctx with the trace of a [Header] value. If parent is empty, it returns ctx.
func WithParent(ctx context.Context, parent string) context.Context {
	if parent == "" {
		return ctx
	}
	return w3c.Extract(ctx, propagation.MapCarrier{Header: parent})
}

// Inject sets [Header] to the trace of ctx, if ctx has one.
func Inject(ctx context.Context, h nats.Header) {
	if parent := Parent(ctx); parent != "" {
		h.Set(Header, parent)
	}
}

// Traced reports whether ctx belongs to a trace.
func Traced(ctx context.Context) bool { return trace.SpanContextFromContext(ctx).IsValid() }
