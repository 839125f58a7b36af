package function_test

import (
	"context"
	"errors"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestCatchPanicReturnsAPanicAsAnError(t *testing.T) {
	t.Parallel()
	came := make(chan error, 1)
	go func() { came <- function.CatchPanic(func() error { panic("no such row") }) }()
	if err := <-came; err == nil || err.Error() != "the handler panicked: no such row" {
		t.Errorf("got %v", err)
	}
	wrong := errors.New("wrong")
	if err := function.CatchPanic(func() error { return wrong }); !errors.Is(err, wrong) {
		t.Errorf("got %v", err)
	}
}

// Prometheus misses the first increase of a counter that does not start at 0.
func TestCountersOfFaultsStartAtZero(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	_, reg := start(t, s, function.Function{Name: "numbers", Triggers: []function.Trigger{
		function.Consume(function.Source{Site: site, Stream: "NUMBERS", Consumer: "reader"},
			func(context.Context, []number) error { return nil }, function.Named("read")),
	}})
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	created := map[string]bool{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["trigger"] == "read" && m.GetCounter().GetValue() == 0 {
				created[f.GetName()+" "+labels["outcome"]] = true
			}
		}
	}
	for _, want := range []string{"aurora_function_invocations_total panic", "aurora_function_dead_letters_total "} {
		if !created[want] {
			t.Errorf("%s does not exist with the value 0", want)
		}
	}
}
