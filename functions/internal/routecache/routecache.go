// Package routecache saves functions from reading the routes to many peers every second.
package routecache

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Read is the type of [store.Store.Routes].
type Read func(context.Context, federation.Identity) (meshdb.Routes, error)

// New wraps read for a caller that polls the routes of one site every second, which reads three rows per peer. The
// routes are reused for [pace.RouteAge], unless peers returns another number of peers. The caller must not modify them.
func New(read Read, peers func(context.Context, federation.SiteID) ([]federation.SiteID, error)) Read {
	var (
		mu     sync.Mutex
		cached meshdb.Routes
		until  time.Time
	)
	return func(ctx context.Context, own federation.Identity) (meshdb.Routes, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(until) {
			if current, err := peers(ctx, own.ID); err != nil || len(current) == len(cached.Peers()) {
				return cached, err
			}
		}
		routes, err := read(ctx, own)
		if err == nil {
			cached, until = routes, time.Now().Add(pace.RouteAge(len(routes.Peers())))
		}
		return routes, err
	}
}
