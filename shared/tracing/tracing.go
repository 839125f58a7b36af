// Package tracing traces requests through the functions of all sites with OpenTelemetry. Each handler call is a span.
// The messages that a handler sends carry the trace: requests, messages from the outbox, and shared alerts to other
// sites. Tracing is disabled unless a collector is configured.
//
// A trace starts with an HTTP request. Scheduled calls start no trace, because they run every second at every site and
// most of them have nothing to do.
package tracing

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Off returns a tracer that records no spans but still forwards the trace of a request.
func Off() trace.Tracer { return traceparent.Off() }

// endpointVariable is the standard variable with the whole URL for traces. It overrides the endpoint for all signals.
const endpointVariable = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"

// Open returns a tracer that sends the spans of a site to a collector. endpoint is the OTLP/HTTP URL of the collector
// without the path. If it is empty and OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is not set, Open returns [Off]. The libraries
// read all other options, such as headers, certificates and the sampler, from the standard OTEL_ variables. The
// returned function stop sends the remaining spans.
func Open(
	ctx context.Context, endpoint string, site federation.Identity, log *slog.Logger,
) (t trace.Tracer, stop func(context.Context) error, err error) {
	url := cmp.Or(os.Getenv(endpointVariable), endpoint)
	if url == "" {
		return Off(), func(context.Context) error { return nil }, nil
	}
	if os.Getenv(endpointVariable) == "" {
		url = strings.TrimSuffix(endpoint, "/") + "/v1/traces"
	}
	exporter, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(url))
	if err != nil {
		return nil, nil, fmt.Errorf("creating the trace exporter for %s: %w", url, err)
	}
	attributes, err := resource.New(ctx,
		resource.WithAttributes(
			attribute.String("service.name", "auroramesh"), attribute.String("service.version", site.Version),
			attribute.String("service.namespace", string(site.ID)), attribute.String("aurora.site.id", string(site.ID)),
			attribute.String("aurora.site.tier", string(site.Tier)),
		),
		resource.WithHost(), resource.WithFromEnv()) // the last one wins, so that the operator can override attributes
	if err != nil {
		return nil, nil, fmt.Errorf("reading the resource attributes of the traces: %w", err)
	}
	p := sdktrace.NewTracerProvider(sdktrace.WithResource(attributes),
		sdktrace.WithBatcher(&loggingExporter{SpanExporter: exporter, log: log}))
	return p.Tracer(traceparent.Scope, trace.WithInstrumentationVersion(site.Version)), p.Shutdown, nil
}

// loggingExporter logs when the collector becomes unavailable and available. Without it, the SDK prints every error.
type loggingExporter struct {
	sdktrace.SpanExporter
	log    *slog.Logger
	failed bool // whether the last export failed; the SDK does not export concurrently
}

// ExportSpans implements [sdktrace.SpanExporter].
func (e *loggingExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	switch {
	case err != nil && !e.failed:
		e.log.Warn("failed to send spans to the collector, dropping them", "spans", len(spans), "error", err)
	case err == nil && e.failed:
		e.log.Info("collector available again")
	}
	e.failed = err != nil
	return nil // the SDK would print the error
}

// Shutdown implements [sdktrace.SpanExporter]. It waits at most 2 s, so that an unavailable collector does not delay a
// stop.
func (e *loggingExporter) Shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return e.SpanExporter.Shutdown(ctx)
}
