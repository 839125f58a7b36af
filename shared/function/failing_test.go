package function_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestOnlyRepeatedOwnFailuresMakeTriggerFail(t *testing.T) {
	away := fault.New(fault.Unavailable, "the peer is away")
	for name, c := range map[string]struct {
		err            error
		isInside, want bool
	}{
		"defect":                    {errors.New("no such table"), false, true},
		"defect in a batch":         {errors.New("no such table"), true, true},
		"timeout":                   {context.DeadlineExceeded, false, true},
		"full disk":                 {fmt.Errorf("%w: %w", fault.New(fault.Unavailable, "full"), errors.New("ENOSPC")), false, true},
		"rejected input":            {fault.New(fault.Invalid, "no title"), false, false},
		"rejected input in a batch": {fault.New(fault.Invalid, "no title"), true, false},
		"absent peer":               {fmt.Errorf("asking: %w", away), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				bus := natstest.Bus(t, natstest.Start(t, "london"), "london", "f")
				e := ask.Endpoint[bool, bool]{Function: "f", Name: "work"}
				work := function.Reply(e, func(ctx context.Context, fails bool) (bool, error) {
					if fails && !c.isInside {
						return false, c.err
					} else if fails {
						function.CountFailure(ctx, c.err)
					}
					return true, nil
				})
				natstest.Run(t, bus, function.Function{Name: "f", Triggers: []function.Trigger{work}})
				relapses := strings.HasPrefix(name, "defect")
				for i, want := range []bool{false, false, c.want, false, false, false, relapses, relapses} {
					fails := i < 3 || i%2 == 0
					<-time.After(10 * time.Second)
					if _, err := function.Ask(t.Context(), bus, "london", e, fails); (err != nil) != (fails && !c.isInside) {
						t.Fatalf("call %d: %v", i, err)
					}
					h, err := function.Ask(t.Context(), bus, "london", function.HealthEndpoint("f"), struct{}{})
					if err != nil || h.Triggers[1].KeepsFailing != want {
						t.Fatalf("after call %d: %+v, %v", i, h.Triggers, err)
					}
				}
			})
		})
	}
}
