package machines

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// drainTime is the time that a load balancer gets to notice that a machine stops.
const drainTime = 4 * time.Second

// Readiness tells a load balancer whether a machine can work. A nil one is always ready, because the only machine of a
// site must still show its problems.
type Readiness struct {
	// Size is the number of machines.
	Size int
	Site federation.SiteID
	// Servers returns the names for [Presence.Check].
	Servers func(federation.SiteID) ([]string, error)
	// Database checks the database. It is nil if the process uses none.
	Database func(context.Context) error
	Statuses *Statuses

	presence             Presence
	wasAsked, isStopping atomic.Bool
}

// Check returns why the machine should get no requests, or nil. It needs no leader of JetStream, because all
// machines would then fail during an election.
func (r *Readiness) Check(ctx context.Context, js jetstream.JetStream) error {
	if r == nil {
		return nil
	}
	if r.wasAsked.Store(true); r.isStopping.Load() {
		return fault.New(fault.Unavailable, "this machine is stopping")
	}
	names, err := r.Servers(r.Site)
	if err != nil {
		return err
	}
	needed := Majority(r.Size) + len(r.Statuses.WithoutStreams(time.Now()))
	present, _, err := r.presence.Check(ctx, js, r.Site, names, needed)
	if err != nil || len(present) < needed {
		return fault.New(fault.Unavailable, "this machine does not reach a majority of the machines of its site")
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if r.Database != nil && r.Database(ctx) != nil { // the route is public, so the error omits the cause
		return fault.New(fault.Unavailable, "this machine cannot use the database")
	}
	return nil
}

// Drain makes the checks fail. If there was any, it waits until the load balancer has noticed that, or until ctx ends.
func (r *Readiness) Drain(ctx context.Context) error {
	if r == nil || r.isStopping.Swap(true) || !r.wasAsked.Load() {
		return nil
	}
	return backoff.Sleep(ctx, drainTime)
}
