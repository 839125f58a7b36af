package raisebatch

import (
	"context"
	"iter"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// Collect calls do with batches of at most [ask.MaxRaiseBatch] items. It waits for the first item of a batch, and adds
// only items that are already available. While do runs, Collect reads the next items. It returns after the last item,
// the first error of do, or the end of ctx.
func Collect[T any](ctx context.Context, items iter.Seq[T], do func([]T) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := make(chan T, ask.MaxRaiseBatch)
	// Collect does not wait for this goroutine, because reading standard input cannot be interrupted.
	go func() {
		defer close(queue)
		for item := range items {
			select {
			case queue <- item:
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case item, more := <-queue:
			if !more {
				return ctx.Err()
			}
			batch := []T{item}
			for len(batch) < ask.MaxRaiseBatch && len(queue) > 0 {
				batch = append(batch, <-queue)
			}
			if err := do(batch); err != nil {
				return err
			}
		}
	}
}
