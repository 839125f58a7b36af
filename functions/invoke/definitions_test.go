package invoke_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/invoke"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestOwnFunctionKeepsNameOfNewerBuiltInFunction(t *testing.T) {
	st, server := storetest.Open(t), natstest.Start(t, "site-a")
	bus, nc := natstest.Bus(t, server, "site-a", ask.Invoke), natstest.Bus(t, server, "site-a", "replica").Conn()
	own := federation.OwnFunction{Name: ask.Invoke, On: []federation.FunctionTrigger{federation.OnAlert}}
	if _, err := st.SaveFunction(t.Context(), own, time.Now()); err != nil {
		t.Fatal(err)
	}
	natstest.Run(t, bus, invoke.New([]string{ask.Invoke, "hubs"}, st, bus, prometheus.NewRegistry(),
		slog.New(slog.DiscardHandler), time.Now))
	if _, err := micro.AddService(nc, micro.Config{Name: own.Name, Version: "1.0.0", Endpoint: &micro.EndpointConfig{
		Subject: subject.Function("site-a", "fn", own.Name), Handler: micro.HandlerFunc(func(micro.Request) {}),
	}}); err != nil {
		t.Fatal(err)
	}
	save := func(name string) error {
		own.Name = name
		_, err := function.Ask(t.Context(), bus, "site-a", ask.SaveFunction, ask.FunctionDefinition{OwnFunction: own})
		return err
	}
	if err := save(ask.Invoke); err != nil {
		t.Errorf("changing the function: %v", err)
	}
	if err := save("hubs"); !fault.Is(err, fault.Invalid) {
		t.Errorf("adding a function with a built-in name: %v", err)
	}
	natstest.Eventually(t, "the own replica counts", func() bool {
		list, err := function.Ask(t.Context(), bus, "site-a", ask.OwnFunctions, ask.FunctionsRequest{})
		if err != nil || list.Items[0].Replicas > 1 {
			t.Fatalf("got %+v, %v, want one replica", list, err)
		}
		return list.Items[0].Replicas == 1
	})
}
