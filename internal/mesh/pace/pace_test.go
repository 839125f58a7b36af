package pace_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/pace"
)

func TestOnlyEarlyRoundsWaitAndLongerWithMorePeers(t *testing.T) {
	t.Parallel()
	for peers, pause := range map[int]time.Duration{0: 0, 10: 200 * time.Millisecond, 1000: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var called time.Time
			handler := pace.Rounds(time.Now, func(context.Context) (int, error) {
				called = time.Now()
				return peers, nil
			})
			for _, c := range []struct{ after, want time.Duration }{{0, 0}, {0, pause}, {pause / 2, pause / 2}, {pause, 0}} {
				woken := <-time.After(c.after)
				if err := handler(t.Context()); err != nil || called.Sub(woken) != c.want {
					t.Errorf("%d peers, after %s: waited %s, %v, want %s", peers, c.after, called.Sub(woken), err, c.want)
				}
			}
		})
	}
}

func TestStoppedHandlerSkipsDelayedRound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		rounds := 0
		handler := pace.Rounds(time.Now, func(context.Context) (int, error) {
			rounds++
			cancel()
			return 50, nil
		})
		for range 2 {
			if err := handler(ctx); err != nil || rounds != 1 {
				t.Errorf("got %d rounds, %v, want 1", rounds, err)
			}
		}
	})
}
