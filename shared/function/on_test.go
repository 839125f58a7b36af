package function_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestEachMessageReachesOneReplicaAndRejectionsAreCounted(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var handled atomic.Int64
	fn := function.Function{Name: "counter", Triggers: []function.Trigger{
		function.On("numbers", func(c context.Context, n number) error {
			if got := function.SubjectOf(c); got != "numbers" {
				t.Errorf("the subject is %q", got)
			}
			if n.N == 7 {
				return function.Drop("seven")
			}
			handled.Add(1)
			return nil
		}),
	}}
	_, reg1 := start(t, s, fn)
	_, reg2 := start(t, s, fn)
	b := natstest.Bus(t, s, site, "sender")
	for i := range 100 {
		if err := b.Publish(ctx(t), "numbers", number{i}); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Publish(ctx(t), "numbers", number{-1}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "99 are handled", func() bool { return handled.Load() == 99 })
	refused := func(reason string) float64 {
		return counter(t, reg1, "aurora_function_messages_refused_total", "reason", reason) + counter(t, reg2,
			"aurora_function_messages_refused_total", "reason", reason)
	}
	natstest.Eventually(t, "one is rejected and one dropped",
		func() bool { return refused("invalid") == 1 && refused("seven") == 1 })
}

// onlyWoken returns a trigger whose schedule does nothing, so that only wake-ups call the handler.
func onlyWoken(handler func(context.Context) error) function.Trigger {
	return function.OnDue(time.Hour, func(context.Context) error { return nil }, function.Woken(handler))
}

// onWork returns a trigger for the numbers that are sent to the trigger "work" of the function "relay".
func onWork(handler func([]int), opts ...function.Option) function.Trigger {
	return function.OnBatch(subject.HandOver(site, "relay", "work"),
		func(_ context.Context, received []function.Received[int]) error {
			var all []int
			for _, r := range received {
				all = append(all, r.Value)
			}
			handler(all)
			return nil
		}, append([]function.Option{function.Named("work"), function.Batch(100, 0)}, opts...)...)
}

func TestWaitingWakeUpsAreHandledInFewCalls(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var calls atomic.Int64
	block := make(chan struct{})
	start(t, s, function.Function{Name: "relay", Triggers: []function.Trigger{
		onlyWoken(func(context.Context) error { calls.Add(1); <-block; return nil }),
	}})
	b := natstest.Bus(t, s, site, "sender")
	wake := func() {
		if err := b.Wake("relay"); err != nil {
			t.Fatal(err)
		}
	}
	wake()
	natstest.Eventually(t, "the first is being handled", func() bool { return calls.Load() == 1 })
	for range 1000 {
		wake()
	}
	// This request follows the wake-ups on both connections, so all of them wait when it is answered.
	if _, err := function.Ask(ctx(t), b, site, function.HealthEndpoint("relay"), struct{}{}); err != nil {
		t.Fatal(err)
	}
	close(block)
	natstest.Eventually(t, "the rest is handled", func() bool { return calls.Load() >= 2 })
	if n := calls.Load(); n > 20 {
		t.Errorf("1,000 wake-ups caused %d calls", n)
	}
}

func TestWorkItemsArriveInOrderAndOversizedOneCausesWakeUp(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	got, woken, block := make(chan []int, 10), make(chan bool, 10), make(chan struct{})
	_, reg := start(t, s, function.Function{Name: "relay", Triggers: []function.Trigger{
		onWork(func(all []int) { got <- all; <-block }),
		onlyWoken(func(context.Context) error { woken <- true; return nil }),
	}})
	b := natstest.Bus(t, s, site, "sender")
	send := func(work ...any) {
		t.Helper()
		for _, w := range work {
			if err := b.SendWork("relay", "work", w); err != nil {
				t.Fatal(err)
			}
		}
		if err := b.Conn().Flush(); err != nil {
			t.Fatal(err)
		}
	}
	send(1)
	all := <-got
	send(2, "no number", 3, strings.Repeat("x", 600<<10), 4)
	<-woken // because one item is too large
	close(block)
	for len(all) < 4 { // in one or more calls
		all = append(all, <-got...)
	}
	if diff := cmp.Diff([]int{1, 2, 3, 4}, all); diff != "" {
		t.Errorf("work items (-want +got):\n%s", diff)
	}
	if n := counter(t, reg, "aurora_function_messages_refused_total", "reason", "invalid"); n != 1 {
		t.Errorf("%v were rejected", n)
	}
}

func TestLingeringCollectsItemsAfterFirstCall(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	got := make(chan []int, 10)
	start(t, s, function.Function{Name: "relay", Triggers: []function.Trigger{
		onWork(func(all []int) { got <- all }, function.Lingering(2*time.Second)),
	}})
	b := natstest.Bus(t, s, site, "sender")
	send := func(n int) {
		if err := errors.Join(b.SendWork("relay", "work", n), b.Conn().Flush()); err != nil {
			t.Fatal(err)
		}
	}
	send(0)
	if diff := cmp.Diff([]int{0}, <-got); diff != "" {
		t.Errorf("the first call (-want +got):\n%s", diff)
	}
	for n := range 5 {
		send(n)
	}
	if diff := cmp.Diff([]int{0, 1, 2, 3, 4}, <-got); diff != "" {
		t.Errorf("the second call (-want +got):\n%s", diff)
	}
}
