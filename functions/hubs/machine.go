package hubs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// missingInterval replaces the interval while a machine is away, so that it gets a revocation soon after its return.
const missingInterval = 2 * time.Second

// runMember runs the rounds of one of several machines until ctx ends. A schedule or a queue group would reach only one
// of them, and none that is cut off.
func (f *follower) runMember(ctx context.Context) error {
	if c, err := f.dir.Cluster(); err != nil {
		return err
	} else if !c.IsActive() {
		<-ctx.Done()
		return nil
	}
	f.result.CompareAndSwap(nil, &federation.RosterState{})
	m, err := f.dir.OpenMember(ctx, f.log, func() enrol.Report {
		return enrol.Report{Version: f.bus.Site().Version, Roster: *f.result.Load()}
	})
	if err != nil {
		return err
	}
	defer m.Close()
	woken, connected := make(chan struct{}, 1), make(chan struct{}, 1)
	wake, errWake := f.bus.Conn().Subscribe(subject.Nudge(f.bus.Site().ID, roster.Follower), signal(woken))
	connect, err := f.bus.Conn().Subscribe(subject.Connected, signal(connected))
	defer func() { _, _ = wake.Unsubscribe(), connect.Unsubscribe() }() // they fail if the connection is closed
	if err := errors.Join(errWake, err); err != nil {
		return fmt.Errorf("subscribing to wake-ups: %w", err)
	}
	for due := time.After(0); err == nil; {
		select {
		case <-ctx.Done():
			return nil
		case <-connected:
			err = f.renewPermissions(ctx)
		case <-woken:
			due = time.After(0)
		case <-due:
			var pause time.Duration
			pause, err = f.roundOfMember(ctx, m)
			due = time.After(pause)
		}
	}
	return err
}

func signal(c chan<- struct{}) nats.MsgHandler {
	return func(*nats.Msg) {
		select {
		case c <- struct{}{}:
		default: // one is pending
		}
	}
}

// roundOfMember runs a round and an exchange, and returns the time until the next ones. It only logs an error of the
// round, so that the member keeps answering without the database.
func (f *follower) roundOfMember(ctx context.Context, m *enrol.Member) (pause time.Duration, _ error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	exchange := sync.OnceValues(func() (enrol.Exchanged, error) { return m.Exchange(ctx) })
	err := f.round(limited, func(r roster.Roster, stored, own federation.RosterState) federation.RosterState {
		own.ID = r.ID
		f.result.Store(&own)
		if x, err := exchange(); err == nil {
			return combine(stored, x, r.Standby.Site == f.bus.Site().ID)
		}
		return stored
	})
	if err != nil && ctx.Err() == nil {
		f.log.ErrorContext(ctx, "failed to apply the roster", "error", err)
	}
	x, err := exchange()
	if len(x.Missing) > 0 {
		return min(f.interval, missingInterval), err
	}
	return f.interval, err
}

// combine returns the worst result of the machines. A standby confirms a roster only when all have applied it, because
// an absent one may still accept a revoked site.
func combine(stored federation.RosterState, x enrol.Exchanged, isStandby bool) federation.RosterState {
	all := stored
	all.OldAddress, all.StandbyUnreached, all.PrimaryUnreached = false, false, false
	all.Applied = stored.Applied || x.AllReport() && (!isStandby || len(x.Missing) == 0)
	for _, r := range x.Reports {
		if r.Roster.ID != stored.ID { // its round is still running
			all.Applied = all.Applied && stored.Applied
			continue
		}
		all.Applied, all.OldAddress = all.Applied && r.Roster.Applied, all.OldAddress || r.Roster.OldAddress
		all.StandbyUnreached = all.StandbyUnreached || r.Roster.StandbyUnreached
		all.PrimaryUnreached = all.PrimaryUnreached || r.Roster.PrimaryUnreached
	}
	return all
}
