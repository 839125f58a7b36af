package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/duplicate"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// watchEvery is the interval at which a site checks that it is connected to a hub.
	watchEvery = time.Second
	// explainEvery is the number of such intervals without a connection after which the site dials its hubs itself.
	explainEvery = 3
	// establishedAfter is the number of such intervals with a connection after which no other machine can be running
	// this site: it would have taken the connection back.
	establishedAfter = 10
)

// uplink watches the connection of a site to its hub, and stores why it fails.
type uplink struct {
	dir      enrol.Dir
	settings settings.Settings
	log      *slog.Logger
	replaced chan struct{} // the hub has given the connection to another machine
	older    chan struct{} // another machine has been connected for longer
	pacer    hubdial.Pacer
	lag      hubdial.Lag
	hubLags  atomic.Bool // at the last check
	isUp     atomic.Bool // at the last check
	machine  *duplicate.Machine
	conn     *natsgo.Conn // to the own server, for the machine

	up, down            int // consecutive intervals with and without a connection
	established, gaveUp bool
	waits               bool // the leafnode is disabled until the cluster has its streams
	stored              *federation.ConnectionError
}

// onError receives the errors that the NATS server logs. They are its only report of an error from the hub.
func (u *uplink) onError(line string) {
	if strings.Contains(line, natsprivate.LeafnodeError+"'"+server.DuplicateRemoteLeafnodeConnection.String()) {
		notify(u.replaced)
	}
}

// status returns the result of the last check.
func (u *uplink) status() machines.Check {
	if u.isUp.Load() {
		return machines.Works
	}
	return "its NATS server has no connection to a hub"
}

// watch runs until ctx ends, or until the site must stop or restart.
func (u *uplink) watch(ctx context.Context, srv *server.Server) error {
	defer func() { u.conn.Close() }()
	defer u.hubLags.Store(false)
	if err := u.listen(srv); err != nil {
		return fmt.Errorf("%w: %w", errNATS, err)
	}
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case <-u.replaced:
			err = u.onReplaced(ctx, srv)
		case <-u.older:
			err = u.giveUp(ctx, srv)
		case <-time.After(backoff.Aligned(watchEvery)):
			if err = errors.Join(u.check(ctx, srv), u.checkSuccessor(ctx)); errors.Is(err, errNewPrimary) {
				return err
			}
		}
		if err != nil && ctx.Err() == nil {
			u.log.WarnContext(ctx, "failed to check the connection to the hub", "error", err)
		}
	}
}

// check stores why the site has no connection, or deletes this error if it has one.
func (u *uplink) check(ctx context.Context, srv *server.Server) error {
	u.hubLags.Store(u.lag.Applies(time.Now()))
	leafnodes, err := srv.Leafz(nil)
	if err != nil {
		return fmt.Errorf("listing the leafnodes: %w", err)
	}
	i := slices.IndexFunc(leafnodes.Leafs, func(l *server.LeafInfo) bool { return l.IsSpoke })
	if u.isUp.Store(i >= 0); i >= 0 {
		u.up, u.down, u.gaveUp = u.up+1, 0, false
		u.lag.Observe(leafnodes.Leafs[i], u.pacer.Peers(), time.Now())
		if u.up >= establishedAfter {
			u.established = true
			u.pacer.Established(leafnodes.Leafs[i].NumSubs)
		}
		return errors.Join(u.machine.Connected(u.conn, time.Now()), u.record(ctx, nil))
	}
	every := explainEvery + int(2*u.pacer.MaxPause()/watchEvery) // the own handshakes would add to the load of the hub
	if u.up, u.down = 0, u.down+1; u.down%every != 0 {
		return nil
	}
	if u.gaveUp {
		return u.record(ctx, &federation.ConnectionError{
			Reason: federation.ConnectionDuplicateSite, At: time.Now().UTC(),
			Problem:  "another machine runs this site, so this one works alone",
			Solution: "Stop one of them. To use this machine, restart it after the other one has stopped.",
		})
	}
	remote, err := u.dir.Remote()
	if err != nil {
		return err
	}
	results := hubdial.Check(ctx, remote, time.Now())
	if len(results) == 0 || slices.Contains(results, nil) { // the leafnode is about to connect
		return u.record(ctx, nil)
	}
	// A standby with another authority explains more than the lost primary.
	if last := len(results) - 1; results[last].Reason == federation.ConnectionOtherMesh {
		results[0], results[last] = results[last], results[0]
	}
	first := results[0]
	for _, other := range results[1:] {
		first.Problem += "; " + other.Address + " fails too"
	}
	if len(results) > 1 && first.Reason == federation.ConnectionTimeout {
		first.Solution = "No hub works, so first check the line of this site. " + first.Solution
	}
	return u.record(ctx, first)
}

// record stores an error or nil at all links, and logs a new reason.
func (u *uplink) record(ctx context.Context, e *federation.ConnectionError) error {
	if e == nil && u.stored == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if e != nil && (u.stored == nil || u.stored.Reason != e.Reason) {
		u.log.WarnContext(ctx, "no connection to a hub", "reason", e.Reason, "error", e.Problem, "solution", e.Solution)
	}
	u.stored = e
	return sitedb.With(ctx, u.settings, func(st *store.Store) error {
		own := federation.SiteID(u.settings.SiteID)
		peers, err := st.Peers(ctx, own)
		if err != nil {
			return err
		}
		return st.SetConnectionError(ctx, own, peers, e)
	})
}
