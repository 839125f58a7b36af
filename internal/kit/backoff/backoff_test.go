package backoff_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

func TestDelayDoublesUpToLimit(t *testing.T) {
	for n, want := range map[int]time.Duration{
		-1: time.Second, 0: time.Second, 1: 2 * time.Second, 5: 32 * time.Second,
		6: time.Minute, 34: time.Minute, 1000: time.Minute,
	} {
		if got := backoff.Delay(n, time.Second, time.Minute); got != want {
			t.Errorf("after %d failures: got %s, want %s", n, got, want)
		}
	}
}

func TestSleepEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		if err := backoff.Sleep(ctx, time.Second); err != nil || time.Since(start) != time.Second {
			t.Errorf("got %v after %s, want no error after 1s", err, time.Since(start))
		}
		if err := backoff.Sleep(ctx, time.Hour); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Minute {
			t.Errorf("got %v after %s, want the error of the context after 1m", err, time.Since(start))
		}
	})
}
