package function_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// crowd collects the numbers that an OnBatch handler got.
type crowd struct {
	mu      sync.Mutex
	numbers []int
	calls   int
	largest int
}

func (c *crowd) add(received []function.Received[number]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls++
	c.largest = max(c.largest, len(received))
	for _, m := range received {
		c.numbers = append(c.numbers, m.Value.N)
	}
}

func (c *crowd) counts() (numbers, calls, largest int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.numbers), c.calls, c.largest
}

func send(t *testing.T, b *function.Bus, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		if err := b.Publish(ctx(t), "numbers", number{i}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOnBatchHandlesWaitingMessagesTogetherAndCountsRejections(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var got crowd
	first := make(chan struct{})
	_, reg := start(t, s, function.Function{Name: "counter", Triggers: []function.Trigger{
		function.OnBatch("numbers", func(_ context.Context, received []function.Received[number]) error {
			got.add(received)
			<-first
			errs := function.MessageErrors{}
			for i, c := range received {
				switch {
				case c.Subject != "numbers":
					t.Errorf("the subject is %q", c.Subject)
				case c.Value.N == 7:
					errs[i] = function.Drop("seven")
				case c.Value.N == 8:
					errs[i] = fault.New(fault.Conflict, "eight")
				}
			}
			return errs
		}, function.Named("on"), function.Batch(40, time.Millisecond)),
	}})
	b := natstest.Bus(t, s, site, "sender")
	send(t, b, 0, 1)
	natstest.Eventually(t, "a single message is handled immediately",
		func() bool { n, _, _ := got.counts(); return n == 1 })
	send(t, b, 1, 100)
	send(t, b, -1, 0) // invalid
	if err := b.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	close(first)
	natstest.Eventually(t, "all are handled", func() bool { n, _, _ := got.counts(); return n == 100 })
	if _, calls, largest := got.counts(); largest > 40 || calls > 50 {
		t.Errorf("100 messages took %d calls, the largest of %d", calls, largest)
	}
	refused := func(reason string) float64 {
		return counter(t, reg, "aurora_function_messages_refused_total", "reason", reason)
	}
	natstest.Eventually(t, "one is dropped and two are rejected", func() bool {
		return refused("seven") == 1 && refused("conflict") == 1 && refused("invalid") == 1
	})
}

func TestStopHandlesMessagesThatWaitForBatch(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var got crowd
	var begun atomic.Bool
	hold := make(chan struct{})
	r, _ := start(t, s, function.Function{Name: "counter", Triggers: []function.Trigger{
		function.OnBatch("numbers", func(_ context.Context, received []function.Received[number]) error {
			begun.Store(true)
			<-hold
			got.add(received)
			return nil
		}, function.Named("on"), function.Batch(10, time.Hour)),
	}})
	b := natstest.Bus(t, s, site, "sender")
	send(t, b, 0, 1)
	natstest.Eventually(t, "the handler runs", begun.Load)
	send(t, b, 1, 30)
	if err := b.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
	// This request follows the messages on the same connection.
	if _, err := function.Ask(ctx(t), b, site, function.HealthEndpoint("counter"), struct{}{}); err != nil {
		t.Fatal(err)
	}
	close(hold)
	stop(t, r)
	if n, _, _ := got.counts(); n != 30 {
		t.Errorf("%d of 30 messages were handled", n)
	}
}

func TestMessagesDroppedWhileBatchIsHandledAreCounted(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var got crowd
	var begun atomic.Bool
	hold := make(chan struct{})
	own, reg := natstest.Bus(t, s, site, "counter"), prometheus.NewRegistry()
	r, err := function.Start(function.Function{Name: "counter", Triggers: []function.Trigger{
		function.OnBatch("numbers", func(_ context.Context, received []function.Received[number]) error {
			begun.Store(true)
			<-hold
			got.add(received)
			return nil
		}, function.Named("on"), function.Batch(100, time.Millisecond), function.Timeout(time.Minute)),
	}}, own, function.NewMetrics(reg), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, r) })
	b := natstest.Bus(t, s, site, "sender")
	send(t, b, 0, 1)
	natstest.Eventually(t, "the handler runs", begun.Load)
	const more = 40
	for range more {
		if err := b.Conn().Publish("numbers", []byte(`{"n":1}`+strings.Repeat(" ", 900<<10))); err != nil {
			t.Fatal(err)
		}
	}
	for _, nc := range []*nats.Conn{b.Conn(), own.Conn()} { // all messages have arrived or were dropped
		if err := nc.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	close(hold)
	overflow := func() int {
		return int(counter(t, reg, "aurora_function_messages_refused_total", "reason", "overflow"))
	}
	natstest.Eventually(t, "each is handled or counted",
		func() bool { n, _, _ := got.counts(); return n+overflow() == 1+more })
	if n, calls, _ := got.counts(); overflow() == 0 || n < 2 || calls != 2 {
		t.Errorf("%d were handled in %d calls, %d dropped", n, calls, overflow())
	}
}

func TestEachTriggerOfFunctionGetsEachMessageOfItsSubject(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	var single, batched, third atomic.Int64
	count := func(n *atomic.Int64) func(context.Context, number) error {
		return func(context.Context, number) error { n.Add(1); return nil }
	}
	for range 2 {
		start(t, s, function.Function{Name: "counter", Triggers: []function.Trigger{
			function.On("numbers", count(&single), function.Named("single")),
			function.OnBatch("numbers", func(_ context.Context, received []function.Received[number]) error {
				batched.Add(int64(len(received)))
				return nil
			}, function.Named("batched")),
			function.On("numbers", count(&third), function.Named("third")),
		}})
	}
	send(t, natstest.Bus(t, s, site, "sender"), 0, 50)
	natstest.Eventually(t, "each trigger has got each message once", func() bool {
		return single.Load() == 50 && batched.Load() == 50 && third.Load() == 50
	})
}
