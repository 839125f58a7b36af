package function_test

import (
	"context"
	"log/slog"
	"os"
	"strconv"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

const site federation.SiteID = "site-a"

// number is a message that must not be negative.

type number struct {
	N int `json:"n"`
}

func (n number) Validate() error {
	var wrong fault.Fields
	if n.N < 0 {
		wrong.Add("n", strconv.Itoa(n.N), "a number from 0 on")
	}
	return wrong.Err("the number is not valid")
}

var double = ask.Endpoint[number, number]{Function: "double", Name: "do", Doc: "twice the number"}

// start runs one replica of a function until the test ends.

func start(t *testing.T, s *server.Server, fn function.Function) (*function.Running, *prometheus.Registry) {
	t.Helper()
	reg := prometheus.NewRegistry()
	r, err := function.Start(fn, natstest.Bus(t, s, site, fn.Name), function.NewMetrics(reg),
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, r) })
	return r, reg
}

func stop(t *testing.T, r *function.Running) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	defer cancel()
	if err := r.Stop(ctx); err != nil {
		t.Errorf("stopping: %v", err)
	}
}

func ready(t *testing.T, r *function.Running) {
	t.Helper()
	natstest.Eventually(t, "the function is ready", func() bool { return r.NotReady(context.Background()) == nil })
}

func ctx(t *testing.T) context.Context {
	t.Helper()
	c, cancel := context.WithTimeout(context.Background(), natstest.Limit)
	t.Cleanup(cancel)
	return c
}

func doubler(handle func(context.Context, number) (number, error), opts ...function.Option) function.Function {
	return function.Function{Name: "double", Description: "Doubles.",
		Triggers: []function.Trigger{function.Reply(double, handle, opts...)}}
}

// counter returns the sum of a counter over all series in which a label has the given value.

func counter(t *testing.T, reg *prometheus.Registry, name, label, value string) float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if l.GetName() == label && l.GetValue() == value {
					sum += m.GetCounter().GetValue()
				}
			}
		}
	}
	return sum
}
