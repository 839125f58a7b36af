package pace

import (
	"context"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/store"
)

// ReadRoutes is the type of [store.Store.Routes].
type ReadRoutes func(context.Context, federation.Identity) (store.Routes, error)

// Routes wraps read for a caller that polls the routes of one site every second, which reads three rows per peer. With
// [ManyPeers], the routes are reused for maxPause, unless peers returns another number of peers. The caller must not
// modify them.
func Routes(read ReadRoutes, peers func(context.Context, federation.SiteID) ([]federation.SiteID, error)) ReadRoutes {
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
		if err == nil && len(routes.Peers()) >= ManyPeers {
			cached, until = routes, time.Now().Add(maxPause)
		}
		return routes, err
	}
}
