package function

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"go.opentelemetry.io/otel/trace"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// LogContextIDs returns a handler that adds the request ID and the trace ID of the context to each log record.
func LogContextIDs(h slog.Handler) slog.Handler { return idHandler{h} }

type idHandler struct{ slog.Handler }

// Handle implements [slog.Handler].
func (i idHandler) Handle(ctx context.Context, r slog.Record) error {
	present := false
	r.Attrs(func(a slog.Attr) bool {
		present = present || a.Key == "request_id"
		return !present
	})
	if id := RequestID(ctx); id != "" && !present {
		r.AddAttrs(slog.String("request_id", id))
	}
	if s := trace.SpanContextFromContext(ctx); s.IsValid() {
		r.AddAttrs(slog.String("trace_id", s.TraceID().String()))
	}
	return i.Handler.Handle(ctx, r)
}

// WithAttrs implements [slog.Handler].
func (i idHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return idHandler{i.Handler.WithAttrs(attrs)}
}

// WithGroup implements [slog.Handler].
func (i idHandler) WithGroup(name string) slog.Handler { return idHandler{i.Handler.WithGroup(name)} }

// failureLevel returns the log level for the error of a handler call with the context ctx. A call that the stop of the
// function has cancelled is no failure.
func failureLevel(ctx context.Context, err error) slog.Level {
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return slog.LevelDebug
	}
	return slog.LevelError
}

// withoutValues returns an error text for the log. It names invalid fields but not their values, which may be part of
// an alert.
func withoutValues(err error) string {
	var f *fault.Error
	if !errors.As(err, &f) || len(f.Fields) == 0 {
		return err.Error()
	}
	names := make([]string, len(f.Fields))
	for i, field := range f.Fields {
		names[i] = field.Name
	}
	return f.Message + ": " + strings.Join(names, ", ")
}
