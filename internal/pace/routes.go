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

// Routes wraps read for a caller that polls the routes of one site every second, which reads three rows per peer. If
// the [Pause] for the peers in relay mode is longer than a second, the routes are reused for this time. The caller must
// not modify them.
func Routes(read ReadRoutes) ReadRoutes {
	var (
		mu     sync.Mutex
		cached store.Routes
		until  time.Time
	)
	return func(ctx context.Context, own federation.Identity) (store.Routes, error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().Before(until) {
			return cached, nil
		}
		routes, err := read(ctx, own)
		if pause := Pause(len(routes.To)); err == nil && pause > time.Second {
			cached, until = routes, time.Now().Add(pause)
		}
		return routes, err
	}
}
