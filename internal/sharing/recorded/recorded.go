// Package recorded passes the numbers of new restrictions from the store to the code that answers the request.
package recorded

import (
	"context"
	"sync/atomic"
)

type key struct{}

// Track returns a context, and the number of the last restriction that is recorded with it. It is 0 until then.
func Track(ctx context.Context) (context.Context, *atomic.Int64) {
	last := new(atomic.Int64)
	return context.WithValue(ctx, key{}, last), last
}

// Add notes a restriction if ctx comes from [Track].
func Add(ctx context.Context, number int64) {
	if last, ok := ctx.Value(key{}).(*atomic.Int64); ok {
		last.Store(number)
	}
}
