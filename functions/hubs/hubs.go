// Package hubs applies the roster to the NATS server of a secondary site. It keeps the addresses of the hubs up to
// date, and at the standby also the accepted sites. It tests the hub that the site does not use, and returns the site
// from the standby to the primary. At a site on several machines, it keeps their files in step.
package hubs

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/functions/internal/uplink"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// maxInterval limits the time between two rounds at a site with rare heartbeats.
	maxInterval = 15 * time.Second
	// standbyRounds is the number of rounds after which a standby that has answered is tested again.
	standbyRounds = 8
	// timeout suffices for several handshakes that get no answer.
	timeout = time.Minute
)

// New returns the hubs function for the site to which bus is connected. dir is the directory of the site.
func New(dir string, heartbeat time.Duration, st *store.Store, bus *function.Bus, log *slog.Logger,
	now func() time.Time) function.Function {
	f := &follower{
		dir: enrol.Dir(dir), interval: min(heartbeat, maxInterval), store: st.MeshTables, bus: bus, log: log, now: now,
	}
	return function.Function{
		Name:        roster.Follower,
		Description: "Applies the roster to the NATS server, and returns the site from the standby to the primary.",
		Triggers: []function.Trigger{
			function.OnDue(f.interval, f.roundAlone, function.Timeout(timeout), function.CancelOnStop()),
			function.OnBatch(subject.Connected, f.onConnected, function.Named("connected"),
				function.Batch(math.MaxInt, connectedPause), function.CancelOnStop()),
			function.Background(f.runMember, function.Named("machine")),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type follower struct {
	dir      enrol.Dir
	interval time.Duration
	store    store.MeshTables
	bus      *function.Bus
	log      *slog.Logger
	now      func() time.Time

	permissions permissions
	result      atomic.Pointer[federation.RosterState] // of the last round of this machine, if the site has several

	mu        sync.Mutex // held during a round
	hasFailed bool       // the NATS server may not use the files
	timer     hubdial.Failback
	probation probation
	testedAt  time.Time // of the last test of the standby
}

// roundAlone runs a round, unless each machine of the site runs its own.
func (f *follower) roundAlone(ctx context.Context) error {
	if c, err := f.dir.Cluster(); err != nil || c.IsActive() {
		return err
	}
	return f.round(ctx, func(_ roster.Roster, _, own federation.RosterState) federation.RosterState { return own })
}

// round applies the newest roster, and reports the result to the hubs. ofSite returns the result of the whole site.
func (f *follower) round(ctx context.Context,
	ofSite func(r roster.Roster, stored, own federation.RosterState) federation.RosterState) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	site, err := f.dir.Read()
	if err != nil || site.Hub {
		return err
	}
	stored, state, errStore := f.store.SignedRoster(ctx) // without the database, the roster in the directory applies
	r, err := f.dir.Roster(stored)
	if err != nil || r.ID == "" {
		return errors.Join(errStore, err)
	}
	last := state
	if own := f.result.Load(); own != nil && own.ID == r.ID {
		last = *own
	}
	plan, err := f.apply(ctx, site.ID, r)
	next := last
	if next.Applied = err == nil; next.Applied {
		next.PrimaryUnreached, err = f.returnToPrimary(ctx, plan, r.Standby.Site)
		err = errors.Join(err, f.renewPermissions(ctx), f.renewSubscriptions(ctx))
		// A new address that has worked once is not tested again, so that a stopped hub does not count.
		next.OldAddress = (!last.Applied || last.OldAddress) && plan.Unreached(ctx) != ""
		if !last.Applied || last.StandbyUnreached || time.Since(f.testedAt) >= standbyRounds*f.interval {
			next.StandbyUnreached, f.testedAt = plan.MissesStandby(ctx), time.Now()
		}
	}
	if next = ofSite(r, state, next); errStore != nil || r.ID != state.ID {
		return errors.Join(errStore, err) // trust gets the roster from a peer, and then wakes this function
	}
	if next == state {
		return err
	}
	err = errors.Join(err, f.store.ChangeRosterState(ctx, r.ID, func(s *federation.RosterState) {
		s.Applied, s.OldAddress = next.Applied, next.OldAddress
		s.StandbyUnreached, s.PrimaryUnreached = next.StandbyUnreached, next.PrimaryUnreached
	}))
	if next.Applied == state.Applied && next.OldAddress == state.OldAddress {
		return err // after the failure of a hub, all sites would send a heartbeat at once
	}
	return errors.Join(err, extrabeat.Ask(f.bus, extrabeat.Now, extrabeat.ToHubs))
}

func (f *follower) apply(ctx context.Context, site federation.SiteID, r roster.Roster) (enrol.Plan, error) {
	plan, err := f.dir.Plan(ctx, site, r, f.now())
	if err == nil && plan.Reconnects() && !plan.DropsStandby() && !plan.LeavesPrimary {
		if err = f.pause(ctx); err == nil {
			plan, err = f.dir.Plan(ctx, site, r, f.now()) // a command may have changed the files
		}
	}
	if err != nil {
		return plan, err
	}
	err = plan.Apply(ctx, f.hasFailed)
	if f.hasFailed = err != nil; err == nil && plan.Reconnects() {
		f.log.InfoContext(ctx, "addresses of the hubs changed", "from", plan.Has, "to", plan.Wants)
	}
	return plan, err
}

// returnToPrimary closes the link to the standby if the primary has answered for long enough.
// isUnreached is set if the site uses the standby, and the primary does not answer.
func (f *follower) returnToPrimary(ctx context.Context, plan enrol.Plan,
	standby federation.SiteID) (isUnreached bool, _ error) {
	if standby == "" || plan.LeavesPrimary {
		return false, nil
	}
	link, err := uplink.Read(ctx, f.bus.Conn())
	canReturn := link.Hub == standby && plan.PrimaryAnswers(ctx)
	if !f.timer.Due(canReturn, f.now(), f.interval) {
		return link.Hub == standby && !canReturn, err
	}
	if err := f.pause(ctx); err != nil {
		return false, err
	}
	f.log.InfoContext(ctx, "returning from the standby to the primary")
	return false, f.dir.Disconnect(ctx, f.bus.Site().ID, link.ID)
}

// pause waits for a random time, so that the sites do not all reconnect at once.
func (f *follower) pause(ctx context.Context) error { return backoff.Sleep(ctx, rand.N(f.interval/3)) }
