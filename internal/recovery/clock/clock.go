// Package clock decides whether a site may act on its clock in ways that it cannot undo, such as deleting old alerts.
//
// After a jump, the site doubts its clock until most of its reachable peers have the same time, until the jump is
// undone, or for a day if no peer answers. A downtime looks the same as a jump.
package clock

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// tolerance is the largest step between two readings that is no jump, and the largest difference to a peer that
	// confirms the time.
	tolerance = 10 * time.Minute
	// storeInterval is the time between two stored readings.
	storeInterval = time.Minute
	doubtTime     = 24 * time.Hour
)

// Clock is the clock of a site. The site must read it every minute.
type Clock struct {
	states store.RecoveryTables
	mesh   store.MeshTables
	now    func() time.Time
}

// New returns the clock of the site with the given database.
func New(st *store.Store, now func() time.Time) Clock {
	return Clock{st.RecoveryTables, st.MeshTables, now}
}

// Reading is the time at one moment, with the history of the clock.
type Reading struct{ state recoverydb.Clock }

// Now returns the time of the reading.
func (r Reading) Now() time.Time { return r.state.ReadAt }

// IsTrusted reports whether the site relies on the time.
func (r Reading) IsTrusted() bool { return r.state.DoubtUntil.IsZero() }

// Cutoff returns a time such that all data with an earlier time certainly has the given age. While the clock is in
// doubt, no data has such a time.
func (r Reading) Cutoff(age time.Duration) time.Time {
	switch cutoff := r.Now().Add(-age); {
	case !r.IsTrusted():
		return time.Unix(0, 0)
	case cutoff.Before(r.state.CorrectedAt) && cutoff.After(r.state.BehindFrom):
		return r.state.BehindFrom
	default:
		return cutoff
	}
}

// IsBefore reports whether the first of two stored times certainly was the earlier one. That is unknown if the clock is
// now behind the second, or if the first can be from a clock that was behind until after the second.
func (r Reading) IsBefore(first, second time.Time) bool {
	wasBehind := !first.Before(r.state.BehindFrom) && second.Before(r.state.CorrectedAt)
	return first.Before(second) && !second.After(r.Now()) && !wasBehind
}

// Read returns the current reading.
func (c Clock) Read(ctx context.Context) (Reading, error) {
	state, err := c.states.RecoveryState(ctx)
	if err != nil {
		return Reading{}, err
	}
	was := state.Clock
	var links []federation.Link
	if was.Jump != 0 || !was.DoubtUntil.IsZero() {
		if links, err = c.mesh.Links(ctx); err != nil {
			return Reading{}, err
		}
	}
	is := next(was, c.now().UTC(), links) // UTC drops the monotonic reading, which never jumps
	if is.ReadAt.Sub(was.ReadAt).Abs() >= storeInterval || !is.DoubtUntil.Equal(was.DoubtUntil) {
		err = c.states.ChangeRecoveryState(ctx, func(s *recoverydb.State) {
			s.Clock = next(s.Clock, c.now().UTC(), links)
			is = s.Clock
		})
	}
	return Reading{is}, err
}

// next returns the state after a reading.
func next(s recoverydb.Clock, now time.Time, links []federation.Link) recoverydb.Clock {
	if step := now.Sub(s.ReadAt); !s.ReadAt.IsZero() && step.Abs() > tolerance {
		s = jumped(s, now, step)
	}
	s.ReadAt = now
	var agree, differ int
	for _, l := range links {
		switch offset := time.Duration(l.Probe.OffsetMicros) * time.Microsecond; {
		case !l.Probe.Works(now):
		case offset.Abs() <= tolerance:
			agree++
		default:
			differ++
		}
	}
	if agree > differ {
		s.Jump, s.DoubtUntil = 0, time.Time{}
	} else if differ == 0 && now.After(s.DoubtUntil) {
		s.DoubtUntil = time.Time{}
	}
	return s
}

func jumped(s recoverydb.Clock, now time.Time, step time.Duration) recoverydb.Clock {
	// The two steps differ by the time for which the site was stopped.
	slack := min(max(step.Abs()/100, tolerance), doubtTime)
	if s.Jump < 0 && step+s.Jump >= -slack {
		from := s.JumpedTo.Add(-storeInterval)
		if s.BehindFrom.IsZero() || from.Before(s.BehindFrom) || from.After(s.CorrectedAt) {
			s.BehindFrom = from
		}
		s.CorrectedAt = now
	}
	if s.Jump != 0 && (step+s.Jump).Abs() <= slack {
		s.Jump, s.DoubtUntil = 0, s.DoubtBefore
		return s
	}
	s.Jump, s.JumpedTo, s.DoubtBefore, s.DoubtUntil = step, now, s.DoubtUntil, now.Add(doubtTime)
	return s
}
