package hubs

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/shared/function"
)

// connectedPause is the least time between two checks of new connections.
const connectedPause = 250 * time.Millisecond

func (f *follower) onConnected(ctx context.Context, _ []function.Received[struct{}]) error {
	return f.renewPermissions(ctx)
}

// renewPermissions reconnects a standby to the primary if a site uses it, and its list of sites has changed since it
// has connected. A leafnode keeps the permissions of that moment, so the messages of a later site would not pass.
func (f *follower) renewPermissions(ctx context.Context) error {
	if listen, err := f.dir.StandbyListen(); err != nil || listen == "" {
		return err
	}
	all, err := uplink.All(ctx, f.bus.Conn())
	own := slices.IndexFunc(all, func(c uplink.Connection) bool { return c.Hub != "" })
	isSite := func(c uplink.Connection) bool { return c.Hub == "" && c.Peer != "" } // it has signed in
	if own < 0 {
		return err
	}
	list, err := os.Stat(f.dir.File(nats.AccessFile))
	if err != nil {
		return fmt.Errorf("reading the list of sites: %w", err)
	}
	if !f.permissions.areOutdated(all[own], list.ModTime()) || !slices.ContainsFunc(all, isSite) {
		return nil
	}
	f.log.InfoContext(ctx, "reconnecting to the primary for the permissions of new sites")
	return f.dir.Disconnect(ctx, f.bus.Site().ID, all[own].ID)
}

// permissions remembers whether the list of sites has changed during the present connection to the primary.
type permissions struct {
	mu            sync.Mutex
	started, list time.Time // of the connection and of the file at the last call
	isOutdated    bool
}

// areOutdated reports whether a connection is older than the list with the given time. It compares their times only
// if both are new, because the clock may have been set back.
func (p *permissions) areOutdated(c uplink.Connection, list time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isNewList := !list.Equal(p.list); c.Start.Equal(p.started) {
		p.isOutdated = p.isOutdated || isNewList
	} else {
		p.isOutdated = isNewList && !list.Before(c.Start)
	}
	p.started, p.list = c.Start, list
	return p.isOutdated
}
