package wakeup

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/natstest"
)

func TestScheduleTicksOftenOnlyWhileItHasWork(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		bus := natstest.Bus(t, natstest.Start(t, "london"), "london", "clock")
		w := Schedule{"clock", "work", time.Second, time.Hour}.On(bus)
		var calls atomic.Int32
		work := func(context.Context) (bool, error) {
			n := calls.Add(1)
			if n == 3 {
				return false, errors.New("the database is down")
			}
			return n == 2, nil
		}
		natstest.Run(t, bus, function.Function{Name: "clock", Triggers: []function.Trigger{w.Trigger(work)}})
		expect := func(after time.Duration, want int32, when string) {
			t.Helper()
			time.Sleep(after) //nolint:forbidigo // the clock is simulated
			if got := calls.Load(); got != want {
				t.Fatalf("%d calls %s, want %d", got, when, want)
			}
		}
		expect(time.Minute+time.Second/2, 1, "at an idle site")
		for range 100 {
			w.Soon()
		}
		expect(time.Second, 2, "after many wake-ups")
		expect(time.Second, 3, "after pending work")
		expect(time.Second, 4, "after a failure")
		expect(time.Minute, 4, "after the end of the work")
	})
}
