package function_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestScheduleTicksOftenOnlyWhileItHasWork(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		bus := natstest.Bus(t, natstest.Start(t, "london"), "london", "clock")
		var calls atomic.Int32
		work := func(context.Context) (bool, error) {
			n := calls.Add(1)
			if n == 3 {
				return false, errors.New("the database is down")
			}
			return n == 2, nil
		}
		due := function.OnDue(time.Hour, bus.UntilDone("clock", "work", work), function.Named("work"))
		natstest.Run(t, bus, function.Function{Name: "clock", Triggers: []function.Trigger{due}})
		expect := func(after time.Duration, want int32, when string) {
			t.Helper()
			time.Sleep(after) //nolint:forbidigo // the clock is simulated
			if got := calls.Load(); got != want {
				t.Fatalf("%d calls %s, want %d", got, when, want)
			}
		}
		expect(time.Minute+time.Second/2, 1, "at an idle site")
		for range 100 {
			bus.WakeSoon("clock", "work")
		}
		expect(time.Second, 2, "after many wake-ups")
		expect(time.Second, 3, "after pending work")
		expect(time.Second, 4, "after a failure")
		expect(time.Minute, 4, "after the end of the work")
		if err := bus.Wake("clock"); err != nil {
			t.Fatal(err)
		}
		expect(time.Millisecond, 5, "after an urgent wake-up")
		expect(time.Hour, 6, "after the interval")
	})
}

func TestStarvedSitePostponesRoutineButNoWakeUp(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		bus := natstest.Bus(t, natstest.Start(t, "london"), "london", "clock")
		var calls atomic.Int32
		var isCalm atomic.Bool
		due := function.OnDue(10*time.Second, func(context.Context) error { calls.Add(1); return nil }, function.Routine())
		bus.SetHubLag(func() bool { return !isCalm.Load() })
		natstest.Run(t, bus, function.Function{Name: "clock", Triggers: []function.Trigger{due}})
		expect := func(after time.Duration, want int32, when string) {
			t.Helper()
			time.Sleep(after) //nolint:forbidigo // the clock is simulated
			if got := calls.Swap(0); got != want {
				t.Fatalf("%d calls %s, want %d", got, when, want)
			}
		}
		expect(63*time.Second, 1, "in the first minute")
		bus.WakeSoon("clock", "every")
		expect(2*time.Second, 1, "after a wake-up")
		expect(time.Minute, 1, "in the second minute")
		isCalm.Store(true)
		expect(time.Minute, 6, "with enough processor time")
	})
}
