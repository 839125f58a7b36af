package hubdial

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
)

// extendedPings is the number of unanswered pings that a delayed server accepts: 30 s with the default interval.
const extendedPings = 14

// ExtendPings lets a server accept more unanswered pings while isDelayed reports a harmless reason for them, until ctx
// ends. The server would otherwise close working connections, and each new one causes work at all sites. It does
// nothing in a cluster, whose machines take over from each other only after they have closed their routes.
func ExtendPings(ctx context.Context, srv *server.Server, isDelayed func() bool) error {
	mu, errLock := serverField[sync.RWMutex](srv, natsprivate.OptionsLock)
	opts, errOpts := serverField[*server.Options](srv, natsprivate.Options)
	if err := errors.Join(errLock, errOpts); err != nil || srv.ClusterAddr() != nil {
		return err
	}
	// This replaces the options as a reload does, which would also check the permissions of all connections again.
	var configured, extended *server.Options
	for {
		isWanted := isDelayed()
		mu.Lock()
		switch isExtended := *opts == extended; { // a reload ends the extension
		case isWanted && !isExtended:
			configured, extended = *opts, new(**opts)
			extended.MaxPingsOut = max(configured.MaxPingsOut, extendedPings)
			*opts = extended
		case !isWanted && isExtended:
			*opts = configured
		}
		mu.Unlock()
		if backoff.Sleep(ctx, backoff.Aligned(time.Second)) != nil {
			return nil
		}
	}
}
