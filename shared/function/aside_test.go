package function_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestReplicaThatStandsAsideGetsNoWorkUntilItResumes(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, site)
	bus, who := natstest.Bus(t, s, site, "client"), ask.Endpoint[struct{}, int]{Function: "work", Name: "who"}
	var ticks, batches [2]atomic.Int64
	var replicas [2]*function.Running
	for i := range replicas {
		replicas[i], _ = start(t, s, function.Function{Name: "work", Triggers: []function.Trigger{
			function.Reply(who, func(context.Context, struct{}) (int, error) { return i, nil }),
			function.Every(time.Second, func(context.Context) error { ticks[i].Add(1); return nil }),
			function.OnBatch("news", func(_ context.Context, all []function.Received[int]) error {
				batches[i].Add(int64(len(all)))
				return nil
			}),
		}})
	}
	for _, aside := range []int{0, 1, 0} {
		active := 1 - aside
		if err := replicas[active].Resume(); err != nil {
			t.Fatal(err)
		}
		if err := replicas[aside].StandAside(); err != nil {
			t.Fatal(err)
		}
		awaitTick := func() {
			before := ticks[active].Load()
			natstest.Eventually(t, "the active replica gets a tick", func() bool { return ticks[active].Load() > before })
		}
		awaitTick() // the other one has left by then
		ticksAside, want := ticks[aside].Load(), batches[active].Load()+20
		for range 20 {
			if got, err := function.Ask(ctx(t), bus, site, who, struct{}{}); err != nil || got != active {
				t.Fatalf("replica %d answers, want %d: %v", got, active, err)
			}
			if err := bus.Publish(ctx(t), "news", 1); err != nil {
				t.Fatal(err)
			}
		}
		natstest.Eventually(t, "the active replica gets each message", func() bool { return batches[active].Load() == want })
		if awaitTick(); ticks[aside].Load() != ticksAside {
			t.Errorf("replica %d has got a tick while it stood aside", aside)
		}
	}
}

func TestStandingAsideEndsHandlerThatHangs(t *testing.T) {
	t.Parallel()
	s, hangs := natstest.Start(t, site), make(chan struct{})
	wait := ask.Endpoint[struct{}, int]{Function: "work", Name: "wait"}
	r, _ := start(t, s, function.Function{Name: "work", Triggers: []function.Trigger{
		function.Reply(wait, func(ctx context.Context, _ struct{}) (int, error) {
			close(hangs)
			<-ctx.Done()
			return 0, ctx.Err()
		}, function.Timeout(time.Hour)),
	}})
	left := make(chan error)
	go func() { <-hangs; left <- r.StandAside() }()
	_, err := function.Ask(ctx(t), natstest.Bus(t, s, site, "client"), site, wait, struct{}{})
	if errAside := <-left; errAside != nil || !fault.Is(err, fault.Unavailable) {
		t.Errorf("the request ends with %v, and standing aside with %v", err, errAside)
	}
}
