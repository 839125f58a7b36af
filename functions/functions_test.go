package functions_test

import (
	"context"
	"log/slog"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestEachFunctionRunsOnPackageMicro(t *testing.T) {
	t.Parallel()
	s, err := settings.Load(map[string]string{"FEDERATION_SITE_ID": string(own), "HTTP_LISTEN": "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	s.Dir, s.Primary = t.TempDir(), string(own)
	server, registry := natstest.Start(t, own), prometheus.NewRegistry()
	env := functions.Env{
		Settings: s, Store: storetest.Open(t), Registry: registry, Registerer: registry,
		Log: slog.New(slog.DiscardHandler), Now: time.Now,
	}
	for _, e := range functions.BuiltIn() {
		bus, stacks := natstest.Bus(t, server, own, e.Name), make(chan string, 1)
		bus.WrapReplies(func(ctx context.Context, handler func(context.Context) error) error {
			if function.RequestID(ctx) == t.Name() {
				stacks <- string(debug.Stack())
			}
			return handler(ctx)
		})
		natstest.Run(t, bus, e.New(env, bus))
		ctx := function.WithRequestID(t.Context(), t.Name())
		if _, err := function.Ask(ctx, bus, own, function.HealthEndpoint(e.Name), struct{}{}); err != nil {
			t.Fatal(err)
		}
		if stack := <-stacks; !strings.Contains(stack, "/micro.(*service).") {
			t.Errorf("the package micro has not called the handler of %s:\n%s", e.Name, stack)
		}
	}
}
