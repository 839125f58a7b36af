// Package inorder processes items concurrently and returns the results in the order of the items.
package inorder

import (
	"context"
	"iter"
)

// Do processes items in up to n goroutines. It calls do for each item. It passes each result to done, one at a
// time and in the order of the items. It returns after the last item, the first error of done, or the end of ctx. It
// holds at most 2n items at a time.
func Do[T, R any](ctx context.Context, n int, items iter.Seq[T], do func(context.Context, T) R,
	done func(R) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := make(chan chan R, n)
	slots := make(chan struct{}, n)
	// Do does not wait for this goroutine, because reading standard input cannot be interrupted.
	go func() {
		defer close(queue)
		for item := range items {
			select {
			case slots <- struct{}{}:
			case <-ctx.Done():
				return
			}
			result := make(chan R, 1)
			go func() {
				defer func() { <-slots }()
				result <- do(ctx, item)
			}()
			select {
			case queue <- result:
			case <-ctx.Done():
				return
			}
		}
	}()

	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case result, more := <-queue:
			if !more {
				return ctx.Err()
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case r := <-result:
				if err := done(r); err != nil {
					return err
				}
			}
		}
	}
}
