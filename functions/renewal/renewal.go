// Package renewal renews the certificate of the site over its link, and reloads the NATS server. The key of the
// certificate stays the same and never leaves the site.
//
// Before a change of the primary, it also gets the next certificate of the site. At the standby, it issues these.
package renewal

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// New returns the renewal function for the site to which bus is connected. dir is the directory of the site.
func New(dir string, primary federation.SiteID, bus *function.Bus, log *slog.Logger,
	now func() time.Time) function.Function {
	r := &renewal{dir: enrol.Dir(dir), primary: primary, bus: bus, log: log, now: now, pause: time.Minute}
	if cert, err := r.dir.Certificate(); err == nil { // otherwise each tick reports the error
		r.pause = min(max(authority.Lifetime(cert)/20, time.Second), time.Hour).Truncate(time.Second)
	}
	return function.Function{
		Name:        "renewal",
		Description: "Renews the certificate of the site after two thirds of its lifetime.",
		Triggers: []function.Trigger{
			function.Every(min(r.pause, time.Minute), r.tick, function.CancelOnStop()),
			function.Background(r.runMember, function.Named("machine")),
			function.Reply(enrol.FollowEndpoint, r.follow, function.Parallel(1), function.Timeout(2*adoptTimeout)),
			function.Reply(enrol.UnfollowEndpoint, r.unfollow, function.Parallel(1), function.Timeout(2*adoptTimeout)),
			function.Reply(enrol.AdoptEndpoint(subject.AnySite), r.adopt, function.Parallel(1)),
		},
	}
}

type renewal struct {
	dir     enrol.Dir
	primary federation.SiteID
	bus     *function.Bus
	log     *slog.Logger
	now     func() time.Time
	// pause is the time between two requests. The ticks can be more frequent, so that a site with an expired
	// certificate asks soon after its start.
	pause time.Duration
	asked atomic.Int64 // time of the last request of this replica, in Unix nanoseconds
	// hasAnswer is set once the authority knows the machines of the site.
	hasAnswer atomic.Bool
}

// runMember renews the certificate of one of several machines until ctx ends, because the schedule reaches any of them.
func (r *renewal) runMember(ctx context.Context) error {
	if c, err := r.dir.Cluster(); err != nil {
		return err
	} else if !c.IsActive() {
		<-ctx.Done()
	}
	for n := 0; backoff.Sleep(ctx, backoff.Delay(n, time.Second, min(r.pause, time.Minute))) == nil; n++ {
		if !r.hasAnswer.Load() {
			r.asked.Store(0)
		}
		limited, cancel := context.WithTimeout(ctx, 10*time.Second)
		if err := r.tick(limited); err != nil && ctx.Err() == nil {
			r.log.WarnContext(ctx, "failed to renew the certificate of this machine", "error", err)
		}
		cancel()
	}
	return nil
}

// tick sends the certificate to the authority, which decides whether to renew it. It also does so if no renewal is due,
// because an authority that was restored from a backup may not know the last one.
func (r *renewal) tick(ctx context.Context) error {
	now := r.now()
	cert, err := r.dir.Certificate()
	if err != nil {
		return err
	}
	isValid := now.After(cert.NotBefore) && now.Before(cert.NotAfter)
	if isValid && r.pause > time.Minute && now.Sub(time.Unix(0, r.asked.Load())).Abs() < r.pause {
		return nil
	}
	r.asked.Store(now.UnixNano())
	renewed, err := r.dir.Renew(ctx, func(current enrol.Certificate) (enrol.Certificate, error) {
		answer, err := function.Ask(ctx, r.bus, r.primary, enrol.RenewEndpoint(r.bus.Site().ID), current)
		r.hasAnswer.CompareAndSwap(false, err == nil)
		return answer, err
	})
	switch {
	case renewed != nil:
		r.log.InfoContext(ctx, "certificate renewed", "expires", renewed.NotAfter)
	case err != nil && !authority.RenewalDue(cert, now):
		r.log.DebugContext(ctx, "certificate not checked", "error", err)
		return nil
	case err != nil && now.After(cert.NotAfter) && r.bus.Site().ID != r.primary:
		return fmt.Errorf("the certificate expired at %s, so no hub accepts this site: run `auroramesh invite %s --again` "+
			"at the primary, and `auroramesh join` here (%w)", cert.NotAfter.Format(time.RFC3339), r.bus.Site().ID, err)
	}
	if err != nil {
		return fmt.Errorf("renewing the certificate that expires at %s: %w", cert.NotAfter.Format(time.RFC3339), err)
	}
	return nil
}
