package problems

import (
	"context"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// RestartTime is the time that a process has for a restart before its absence counts.
	RestartTime = 20 * time.Second
	// lostAfter is the time for which a link must keep one state before it counts.
	lostAfter = 30 * time.Second
)

// pendingFor returns the time for which a problem must last before targets and peers get it.
func pendingFor(own federation.SiteID, p Problem) time.Duration {
	switch {
	case IsOfLink(p):
		return lostAfter / 2
	case p.Site != own && p.Kind == CannotNotify: // the peer may not know yet that a shared Alertmanager is back
		return 90 * time.Second
	case p.Site != own:
		return 0
	case p.Kind == Unchecked, p.Kind == Setup:
		return 2 * RestartTime
	case p.Kind == Failing: // the function has waited too
		return RestartTime / 2
	case slices.Contains([]federation.ProblemKind{Function, JetStream, Source, SecondHub, Machine, OlderPeer}, p.Kind):
		return RestartTime
	}
	return 0
}

// Watch remembers since when the problems of successive lists have lasted. It is not safe for concurrent use.
type Watch struct {
	began    map[string]time.Time // by ID; zero if the problem is not pending any more
	outageAt time.Time            // when the database or JetStream last failed
	last     []Problem            // see [Watch.Read]
}

// Observe marks the pending problems in the present list of the site own.
func (w *Watch) Observe(own federation.SiteID, all []Problem, now time.Time) {
	before := w.began
	w.began = map[string]time.Time{}
	if here := At(own, all); Has(here, Database) || Has(here, JetStream) {
		w.outageAt = time.Now()
	}
	for i, p := range all {
		began, isOld := before[p.ID]
		// An endpoint remembers the failures of an outage until its next call, or for two minutes.
		if !isOld || p.Kind == Failing && time.Since(w.outageAt) < 2*time.Minute {
			began = time.Now()
		}
		if time.Since(began) >= pendingFor(own, p) && (!IsOfLink(p) || now.Sub(p.Since).Abs() >= lostAfter) {
			began = time.Time{}
		}
		w.began[p.ID], all[i].Pending = began, !began.IsZero()
	}
}

// Read is [Read] for those who report the list. A missing answer is pending at first, and ends no other problem.
func (w *Watch) Read(ctx context.Context, bus *function.Bus, isRoutine bool) []Problem {
	all := Read(ctx, bus, Query{IsRoutine: isRoutine, HasAll: true})
	if !IsUnanswered(all) {
		w.began, w.last = nil, slices.DeleteFunc(slices.Clone(all), func(p Problem) bool {
			return p.Site == bus.Site().ID && p.Subject == "notify" // Read checks it
		})
		return all
	}
	w.Observe(bus.Site().ID, all, time.Now())
	return append(all, w.last...)
}
