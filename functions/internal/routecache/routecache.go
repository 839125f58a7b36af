// Package routecache saves functions from reading the routes to many peers every second.
package routecache

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/pace"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// maxAge is how long routes are reused.
const maxAge = 5 * time.Second

// Read is the type of [store.Store.Routes].
type Read func(context.Context, federation.Identity) (store.Routes, error)

// New wraps read for a caller that polls the routes of one site every second, which reads three rows per peer. With
// [pace.ManyPeers], the routes are reused for maxAge, unless peers returns another number of peers. The caller must
// not modify them.
func New(read Read, peers func(context.Context, federation.SiteID) ([]federation.SiteID, error)) Read {
	var (
		mu     sync.Mutex
		cached store.Routes
		until  time.Time
	)
	return func(ctx context.Context, own federation.Identity) (store.Routes, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(until) {
			if current, err := peers(ctx, own.ID); err != nil || len(current) == len(cached.Peers()) {
				return cached, err
			}
		}
		routes, err := read(ctx, own)
		if err == nil && len(routes.Peers()) >= pace.ManyPeers {
			cached, until = routes, time.Now().Add(maxAge)
		}
		return routes, err
	}
}
