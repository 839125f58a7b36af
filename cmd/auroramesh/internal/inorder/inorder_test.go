package inorder

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

func TestConcurrentWorkIsLimitedAndKeepsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 8).Draw(t, "n")
		items := rapid.SliceOfN(rapid.Int(), 0, 50).Draw(t, "items")
		var now, most atomic.Int32
		var got []int
		err := Do(context.Background(), n, slices.Values(items), func(_ context.Context, i int) int {
			running := now.Add(1)
			defer now.Add(-1)
			for m := most.Load(); running > m && !most.CompareAndSwap(m, running); m = most.Load() {
			}
			return i
		}, func(i int) error { got = append(got, i); return nil })
		if err != nil || !slices.Equal(items, got) || int(most.Load()) > n {
			t.Fatalf("got %v of %v with %d at a time, %v", got, items, most.Load(), err)
		}
	})
}

func TestConcurrentWorkStopsAfterErrorOrEndOfContext(t *testing.T) {
	forever := func(yield func(int) bool) {
		for i := 0; yield(i); i++ {
		}
	}
	stop := errors.New("stop")
	same := func(_ context.Context, i int) int { return i }
	if err := Do(t.Context(), 4, forever, same, func(i int) error {
		if i == 100 {
			return stop
		}
		return nil
	}); !errors.Is(err, stop) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	if err := Do(ctx, 4, forever, same, func(i int) error {
		if i == 100 {
			cancel()
		}
		return nil
	}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
